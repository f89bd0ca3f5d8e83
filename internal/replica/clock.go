package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Consensus time jumps forward after the cluster was down for long, or when clocks that were behind
// are corrected. Sessions and bans should not expire because of such a gap. So from level.Outages
// on, the state machine measures durations by its own time, which is consensus time minus all gaps.
// A gap is a pause between two transactions that is longer than shortestGap. Idle periods are not
// gaps: while anything can expire, members submit transactions often enough that no gap is detected
// (see Deadline).
const (
	shortestGap = 3600 * 1_000_000_000 // a pause between two transactions that is longer than this, in ns, is a gap
	tickEvery   = shortestGap / 2      // leaves another member time to submit the Tick command if the first one fails
)

// advance sets the state machine's time from a transaction's consensus time.
func (m *Machine) advance(now int64) {
	passed := now - m.Time()
	if passed > 0 && m.needsClock() {
		m.run(passed)
	}
	if passed > shortestGap && m.level >= level.Outages {
		m.gaps += passed
	}
	m.time = now - m.gaps
}

// Time returns the consensus time of the last transaction, ns since 1970.
func (m *Machine) Time() int64 { return m.time + m.gaps }

// Gaps returns the difference, in ns, between consensus time and the times in Result, Retained,
// Delivery and BanEntry.
func (m *Machine) Gaps() int64 { return m.gaps }

// nextTick returns when a transaction is needed so that idle time does not count as a gap. Ok is
// false if nothing can expire. The time is a multiple of tickEvery, so it rarely changes, which
// saves the caller from resetting its timer.
func (m *Machine) nextTick() (at int64, ok bool) {
	waits := len(m.sessions.urgentTimers) + len(m.sessions.otherTimers) + len(m.bans.ending) +
		len(m.retained.expiring) + len(m.work.idle) + m.counts.Queued + m.accounts.reserved.count
	return m.time - m.time%tickEvery + tickEvery, m.level >= level.Outages && waits > 0
}

// timer triggers a session's will or end; it is unrelated to delayed messages (timer.go). The zero
// value is a stopped timer.
type timer struct {
	in        *schedule // nil: the timer is stopped
	session   *session
	at        int64 // ns since 1970, in the state machine's time (without gaps)
	ends      bool  // the timer ends the session; if false, it publishes the session's will
	settles   bool  // it does neither, but calls Machine.settle; see settleLater
	lag       byte  // with settles: Machine.lagFor at the end of the connection
	urgent    bool  // a client may be waiting for the effect
	heapPlace       // in the schedule
}

// Before orders timers by time, then the older session first, then a session's will before its end.
// A nil timer comes last.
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

// heapPlace holds the index of an item in its heap.
type heapPlace struct{ heapIndex int }

// Moved implements container.Item.
func (p *heapPlace) Moved(index int) { p.heapIndex = index }

type schedule = container.Heap[*timer]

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

func (all *sessions) startTimer(t *timer) {
	t.in = &all.otherTimers
	if t.urgent {
		t.in = &all.urgentTimers
	}
	t.in.Push(t)
}

// runTimers runs the timers that have expired by the state machine's time, in order, as far as
// the budget allows (session_overdue.go).
func (m *Machine) runTimers(res *Result) {
	m.meter.take() // earlier work of this transaction is not the timers'

	for t := m.nextTimer(); t != nil && !m.tooLongAlone(); t = m.nextTimer() {
		node := t.session.conn.Node
		if !m.mayRunTimers(node) {
			m.sessions.postpone(t)
			continue
		}

		m.runTimer(t, res)
		payer := m.budgetOf(node)
		m.bill(payer, &payer.timed)
	}
}

// nextTimer returns the first timer that has expired and is not known to lack budget, or nil.
func (m *Machine) nextTimer() *timer {
	next := due(m.sessions.urgentTimers, m.time)
	if other := due(m.sessions.otherTimers, m.time); other.Before(next) {
		next = other
	}

	for _, timers := range m.sessions.overdue {
		if other := due(*timers, m.time); other.Before(next) && m.mayRunTimers(other.session.conn.Node) {
			next = other
		}
	}
	return next
}

func (m *Machine) runTimer(t *timer, res *Result) {
	switch s := t.session; {
	case s.unsettled():
		since := t.start()
		t.stop()
		m.settle(s, since, res)
	case t.ends:
		if m.observer.SessionExpired != nil {
			m.observer.SessionExpired(s.client)
		}
		m.endSession(s, res)
	default:
		m.publishWill(s, res)
	}
}

// Deadline returns the consensus time, in ns, at which the next transaction is needed. Timers only
// run when a transaction is applied, and clients may be waiting for one: for a will, for a message
// of a shared subscription to move to another session, or for a ban or queue to expire. The result
// node is the member that had the connection or submitted the ban. From level.Outages on, a
// transaction may also be needed so that idle time does not count as a gap (see shortestGap). Ok is
// false if no transaction is needed.
func (m *Machine) Deadline() (at int64, node int, ok bool) {
	if len(m.sessions.urgentTimers) > 0 {
		first := m.sessions.urgentTimers[0]
		at = first.at
		ok = true
		if !follower.Is(first.session.conn.Node) { // only members tick for deadlines
			node = first.session.conn.Node
		}
	}
	if b := m.bans.first(); b != nil && (!ok || b.Until < at) {
		at = b.Until
		node = b.Node
		ok = true
	}
	if idle := m.work.idle; len(idle) > 0 && (!ok || idle[0].ends() < at) {
		at = idle[0].ends()
		node = 0
		ok = true
	}
	if next, waits := m.nextTick(); waits && (!ok || next < at) {
		at = next
		node = 0
		ok = true
	}
	return at + m.gaps, node, ok
}
