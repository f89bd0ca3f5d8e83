package agents

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/client"
)

// The values of Value.Until. Each payload begins with one.
const (
	unowned         = "unowned"
	untilConnection = "connection"
	untilSession    = "session"
	untilTime       = "time"
)

const (
	// longestStep is how much of the time between two messages surely counts on the running clock.
	longestStep = 300 * time.Millisecond

	// deletionLag is how far the running clock may advance between the end of a connection and the
	// deletion of its values. So few of them are far from using up the timers' budget.
	deletionLag = 500 * time.Millisecond
)

// Ownership holds what the owners have written, and what their witness has seen.
type Ownership struct {
	Values  map[string]*Value        // by payload
	Cleared map[string]time.Duration // by client ID: when the owner asked for a clean start

	Log      []Change // in the order of arrival, so with repetitions
	Left     []string // the topics with owned values in the latest snapshot after the owners had finished
	Complete bool     // such a snapshot had none

	SetBack bool // an operator may have set the time back
}

// Value is a retained message that an owner has sent.
type Value struct {
	Until                string
	Duration             time.Duration // for untilTime
	ClientID, Connection string
	Expiry               uint32 // of the session, in seconds
	Acknowledged         bool
}

// Change is a message that the witness has got: a value, a deletion, or a will, whose payload names
// the connection that has ended.
type Change struct {
	client.Position
	Key, Payload, Sender string
	Seen                 time.Duration
}

// String lets a fault show more than the position.
func (c Change) String() string {
	at := c.Time.Format(time.StampMicro)
	return fmt.Sprintf("%q on %s by %s (%v, %s)", c.Payload, c.Key, c.Sender, c.Position, at)
}

// changes holds the witness's messages in their order, each once. All checks go by this order and by
// consensus time, since an owner may be the last to notice its end.
type changes []Change

// checkOwnership checks that each owned value is deleted once, when it has ended, and that no other
// value is.
func (h *History) checkOwnership() {
	log := changes(slices.Clone(h.Owned.Log))
	slices.SortStableFunc(log, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Number, b.Number))
	})
	log = slices.CompactFunc(log, func(a, b Change) bool {
		return a.Index == b.Index && a.Number == b.Number && a.Key == b.Key && a.Payload == b.Payload
	})

	retained := map[string]int{} // by key: the place of its value in the log
	for i, c := range log {
		written, exists := retained[c.Key]
		switch {
		case c.Key == willsKey:
		case c.Payload != "":
			retained[c.Key] = i
			h.checkValue(log, i)
		case exists:
			delete(retained, c.Key)
			h.checkDeletion(log, written, i)
		default:
			h.faultf("deleted twice: %v", c)
		}
	}

	for _, topic := range h.Owned.Left {
		h.faultf("outlives its owner: %s", topic)
	}
	if h.Owned.Complete {
		h.checkNothingIsMissing(log, retained)
	}
}

// checkValue checks that the value at a place in the log does not stay long after its connection.
func (h *History) checkValue(log changes, written int) {
	v := h.Owned.Values[log[written].Payload]
	next := log.nextOnTopic(written)
	ended := log.endOf(written, v)
	if v.endsWithConnection() && ended < next && log[ended:min(next+1, len(log))].runningTime() > deletionLag {
		h.faultf("outlives its connection: %v, which has ended at %v", log[written], log[ended])
	}

	if v.Until == untilSession && v.Expiry > 0 && slices.ContainsFunc(log[written:next], func(c Change) bool {
		later := h.Owned.Values[c.Payload]
		return later != nil && later.ClientID == v.ClientID && later.Connection != v.Connection
	}) {
		h.Counts[resumedValues]++
	}

	// A newer value is put to the test if it is retained when this one would have ended.
	if next == len(log) || log[next].Payload == "" || ended <= next || ended >= log.nextOnTopic(next) {
		return
	}
	switch newer := h.Owned.Values[log[next].Payload]; {
	case newer.Until == unowned:
		h.Counts[sparedUnowned]++
	case newer.ClientID == v.ClientID:
		h.Counts[sparedRenewals]++
	default:
		h.Counts[sparedOthers]++
	}
}

// checkDeletion checks that the value at one place in the log has ended before its deletion at
// another.
func (h *History) checkDeletion(log changes, written, deleted int) {
	value, deletion := log[written], log[deleted]
	v := h.Owned.Values[value.Payload]

	var early bool
	switch {
	case v.Until == unowned || deletion.Sender != v.ClientID:
		h.faultf("a newer value is deleted: %v at %v", value, deletion)
	case v.Until == untilTime:
		h.Counts[endedDurations]++
		early = deletion.Time.Sub(value.Time) < v.Duration && !h.wasSetBack(log[written:deleted+1])
	case v.endsWithConnection():
		h.Counts[endedConnections]++
		early = slices.ContainsFunc(log[deleted:], func(c Change) bool { return h.connectionOf(c) == v.Connection })
	default:
		h.Counts[endedSessions]++
		early = h.sessionLasts(log[:deleted], v, deletion) && !h.wasSetBack(log[:deleted+1])
	}
	if early {
		h.faultf("deleted before its end: %v at %v: %+v", value, deletion, *v)
	}
}

// wasSetBack reports whether an operator has set the time back between some messages, so that their
// times do not show how much has passed.
func (h *History) wasSetBack(log changes) bool {
	return h.Owned.SetBack && !slices.IsSortedFunc(log, func(a, b Change) int { return a.Time.Compare(b.Time) })
}

// connectionOf returns the connection that has sent a value or will, or "" for a deletion.
func (h *History) connectionOf(c Change) string {
	if v := h.Owned.Values[c.Payload]; v != nil {
		return v.Connection
	}
	return c.Payload
}

// sessionLasts reports whether the earlier messages show that a value's session cannot have ended
// by the time of its deletion.
func (h *History) sessionLasts(earlier changes, v *Value, deletion Change) bool {
	if asked, ok := h.Owned.Cleared[v.ClientID]; ok && asked <= deletion.Seen {
		return false
	}
	return slices.ContainsFunc(earlier, func(c Change) bool {
		wasConnected := c.Sender == v.ClientID && c.Payload != ""
		return wasConnected && deletion.Time.Sub(c.Time) < time.Duration(v.Expiry)*time.Second
	})
}

// checkNothingIsMissing is for a log that ends when no owned value is left. The argument retained
// has the places of the values that the log does not delete.
func (h *History) checkNothingIsMissing(log changes, retained map[string]int) {
	for _, written := range retained {
		if h.Owned.Values[log[written].Payload].Until != unowned {
			h.faultf("gone without a deletion: %v", log[written])
		}
	}
	for payload, v := range h.Owned.Values {
		if v.Acknowledged && !slices.ContainsFunc(log, func(c Change) bool { return c.Payload == payload }) {
			h.faultf("acknowledged but not published: %s: %+v", payload, *v)
		}
	}
}

func (v *Value) endsWithConnection() bool {
	return v.Until == untilConnection || v.Until == untilSession && v.Expiry == 0
}

// nextOnTopic returns the place of the next message with the same topic, or len(log).
func (log changes) nextOnTopic(after int) int {
	return log.next(after, func(c Change) bool { return c.Key == log[after].Key })
}

// endOf returns the place of the will of a value's connection, or of the first message after its
// duration. It returns len(log) if the log does not show the end.
func (log changes) endOf(written int, v *Value) int {
	return log.next(written, func(c Change) bool {
		if v.Until == untilTime {
			return c.Time.Sub(log[written].Time) > v.Duration
		}
		return v.endsWithConnection() && c.Payload == v.Connection
	})
}

func (log changes) next(after int, matches func(Change) bool) int {
	i := after + 1
	for i < len(log) && !matches(log[i]) {
		i++
	}
	return i
}

// runningTime returns how far the running clock has at least advanced during these messages.
func (log changes) runningTime() (sum time.Duration) {
	for i := 1; i < len(log); i++ {
		sum += min(log[i].Time.Sub(log[i-1].Time), longestStep)
	}
	return sum
}
