package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Retained is a retained message with the position in the stream at which it was set.
type Retained struct {
	Message *command.Message
	Index   uint64
	Time    int64        // start of the expiry interval, on the clock of Result.Time
	Gaps    int64        // Result.Gaps from level.Outages on; 0 at lower levels
	Number  uint32       // see Position.Number
	bid     uint16       // see Bid.PacketID
	Until   command.Term // 0 unless it is an owned value
	// ClientID is the publisher's client ID. It is needed for No Local [MQTT-3.8.3-3].
	ClientID string
}

func (r *Retained) deadline() int64 { return r.Message.Deadline(r.Time) }

func (r *Retained) size() int {
	return r.Message.Size() + len(r.ClientID) + limit.OneIf(r.Until != 0)*ownershipOverhead
}

// retained stores the retained messages, at most one per topic.
type retained struct {
	step       *step.Step
	accounts   *account.Table
	ownerships *ownerships
	topics     topic.Names[*retainedEntry]
	expiring   container.Heap[*retainedEntry] // the earliest deadline first
	bytes      int64
	observe    func(*command.Message) // Observer.Retained
	replayed   map[version]*body      // the copies of retained messages that are queued for new subscriptions
}

// retainedEntry is a retained message in the store.
type retainedEntry struct {
	record.State
	Retained
	account             *account.Account
	ownership           *ownership // nil unless it is an owned value
	container.HeapPlace            // in retained.expiring if the message expires, or in its ownership

	// The copy for session queues (see bodyOf); nil unless it was sent to a new subscription
	// below level.Positions.
	body *body
}

// Before implements container.Item.
func (e *retainedEntry) Before(other *retainedEntry) bool { return e.deadline() < other.deadline() }

// retain sets the retained message of the message's topic, or clears it if the payload is empty. It
// returns false if that would exceed a limit or a share. With a term, the caller must call own.
func (m *Machine) retain(from *publisher, msg *command.Message, until command.Term) bool {
	r := m.retained.newRetained(from, msg, until)
	old, _ := m.retained.topics.Get(msg.Topic)
	if !msg.Clears() && !m.retained.mayRetain(from.account, growthOf(from.account, old, &r)) {
		m.step.CountRefusal(&m.step.Counts.RetainedRefused)
		return false
	}

	m.replaceRetained(from, old, r)
	return true
}

// removeOutdated deletes a topic's retained message because the next one has found no room, and
// reports whether it has done so. Later subscribers would take the older value for the present one.
// The caller must then deliver the new message, since nothing else tells the present subscribers.
func (m *Machine) removeOutdated(from *publisher, name string) bool {
	old, _ := m.retained.topics.Get(name)
	if old == nil || m.step.Level < level.OutdatedValues {
		return false
	}

	m.bridges.NoteReplaced(old.forBridges(), from.client)
	m.retained.remove(old)
	return true
}

// newRetained returns what is stored for the message that is published next.
func (all *retained) newRetained(from *publisher, msg *command.Message, until command.Term) Retained {
	return Retained{
		Message:  msg,
		Index:    all.step.Index,
		Time:     all.step.Time,
		Gaps:     all.step.Position().Gaps,
		Number:   all.step.Position().Number,
		Until:    until,
		ClientID: from.client,
	}
}

// replaceRetained replaces or clears the entry old, which may be nil, regardless of any limit.
func (m *Machine) replaceRetained(from *publisher, old *retainedEntry, r Retained) {
	m.bridges.NoteReplaced(old.forBridges(), from.client)
	if r.Message.Clears() {
		m.retained.remove(old)
	} else {
		m.retained.put(old, r, m.accounts.Owner(from.account))
	}
}

// charge counts a message that is added (sign 1) or removed (sign -1).
func (all *retained) charge(a *account.Account, r *Retained, sign int) {
	all.step.Meter.Count(1, limit.RecordPrice/2) // a message that replaces another is counted twice

	all.bytes += int64(sign * r.size())
	a.Add(limit.PoolRetained, sign)
	a.Add(limit.PoolRetainedBytes, sign*r.size())
	all.accounts.RemoveIfUnused(a)
}

// put stores a message and charges it to an account. It replaces old, the topic's present entry,
// which may be nil.
func (all *retained) put(old *retainedEntry, r Retained, a *account.Account) *retainedEntry {
	all.charge(a, &r, 1)
	e := old
	if e == nil {
		e = &retainedEntry{}
		all.topics.Set(r.Message.Topic, e)
	} else {
		all.forgetEnd(e)
		all.charge(e.account, &e.Retained, -1)
	}
	e.Retained = r
	e.account = a
	e.body = nil
	if r.Message.HasExpiry {
		all.expiring.Push(e)
	}
	all.step.Changes.Touch(e)
	if all.observe != nil {
		all.observe(r.Message)
	}
	return e
}

// remove removes the entry, which may be nil.
func (all *retained) remove(e *retainedEntry) {
	if e == nil {
		return
	}
	all.forgetEnd(e)
	all.step.Changes.Drop(e)
	if all.observe != nil {
		all.observe(&command.Message{Topic: e.Message.Topic, Retain: true})
	}
	all.topics.Delete(e.Message.Topic)
	all.charge(e.account, &e.Retained, -1)
}

// forgetEnd keeps the entry from expiring, and from being deleted for its owner.
func (all *retained) forgetEnd(e *retainedEntry) {
	if e.Message.HasExpiry {
		all.expiring.Remove(e.HeapIndex)
	}
	if e.ownership != nil {
		all.ownerships.release(e)
	}
}

// expire removes the messages that have expired by now.
func (all *retained) expire(now int64) {
	for len(all.expiring) > 0 && all.expiring[0].deadline() <= now {
		all.remove(all.expiring[0])
	}
}

// Retained calls f for each retained message whose topic matches the filter, sorted by topic, until
// f returns false. Only topics that are greater than the argument after are included, so that a
// caller can stop and continue later. The filter must be valid, and f must not call Apply.
func (m *Machine) Retained(filter, after string, f func(Retained) bool) {
	m.retained.topics.Match(filter, after, func(_ string, e *retainedEntry) bool { return f(e.Retained) })
}

// SomeRetained calls f for retained messages as Retained does, but examines at most *steps messages
// and subtracts their number from *steps. It returns the last topic, from which the caller can
// continue, and whether there may be more.
func (m *Machine) SomeRetained(filter, after string, steps *int, f func(Retained) bool) (last string, more bool) {
	return m.retained.topics.MatchSome(topic.Cheapest, filter, after, steps, func(_ string, e *retainedEntry) bool {
		return f(e.Retained)
	})
}

// pricedSearch returns the kind of search for a transaction, whose steps all nodes must agree on.
func (all *retained) pricedSearch() topic.Search {
	if all.step.Level < level.JumpingSearches {
		return topic.Walk
	}
	return topic.Jump
}

func (all *retained) discard(filter string) {
	var found []*retainedEntry
	steps := math.MaxInt
	all.topics.MatchSome(all.pricedSearch(), filter, "", &steps, func(_ string, e *retainedEntry) bool {
		found = append(found, e)
		return true
	})
	all.step.Meter.Count(math.MaxInt-steps, limit.DeliveryPrice)

	for _, e := range found {
		all.remove(e)
	}
}
