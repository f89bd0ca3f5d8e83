package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/util/container"
)

// timer triggers a session's will or end at a consensus time. The zero value is a stopped timer.
type timer struct {
	in        *schedule // nil: the timer is stopped
	session   *session
	at        int64 // ns since 1970
	ends      bool  // ends the session; otherwise publishes its will
	urgent    bool  // a client may be waiting for the effect
	heapIndex int   // index in the schedule
}

// Before orders timers by time, then by age of the session, then a session's will before its end. Nil comes last.
func (t *timer) Before(other *timer) bool {
	switch {
	case t == nil || other == nil:
		return t != nil
	case t.at != other.at:
		return t.at < other.at
	case t.session != other.session:
		return t.session.createdAt < other.session.createdAt
	default:
		return !t.ends
	}
}

// Moved implements queues.Item.
func (t *timer) Moved(index int) { t.heapIndex = index }

// schedule has timers, the earliest first.
type schedule = container.Heap[*timer]

// start adds the timer to a schedule.
func (t *timer) start(in *schedule) {
	t.in = in
	in.Push(t)
}

// stop removes the timer from its schedule, if it is in one.
func (t *timer) stop() {
	if t.in != nil {
		t.in.Remove(t.heapIndex)
		*t = timer{}
	}
}

// due returns the first timer if it has expired, or nil.
func due(s schedule, now int64) *timer {
	if len(s) == 0 || s[0].at > now {
		return nil
	}
	return s[0]
}

// after adds seconds to a time. It returns MaxInt64 on overflow.
func after(time int64, seconds uint32) int64 {
	interval := int64(seconds) * 1_000_000_000
	if time > math.MaxInt64-interval {
		return math.MaxInt64
	}
	return time + interval
}

// deadline returns when the message expires if its expiry interval starts at since, or MaxInt64 if it never does.
func (m *Message) deadline(since int64) int64 {
	if !m.HasExpiry {
		return math.MaxInt64
	}
	return after(since, m.Expiry)
}
