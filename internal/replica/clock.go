package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// The state machine works in steady time, which is consensus time without its corrections (package
// corrections). Other comments here need not tell the two apart.
//
// Steady time jumps forward after the cluster was down for long, or when machines boot with other
// clocks. Not everything should expire because of such a gap. So from level.Outages on, the
// state machine measures durations by its own time, which is steady time minus all gaps.
// A gap is a pause between two transactions that is longer than shortestGap. Idle periods are not
// gaps: while anything can expire, members submit transactions often enough that no gap is detected
// (see Deadline).
//
// From level.AgeingGaps on, the first hour of a gap counts, so that messages grow old while the
// cluster is off. More does not, since the gap may be a corrected clock. Bans leave that hour out
// (Step.BanTime), and sessions leave out shorter outages too (clock_outage.go).
const (
	shortestGap = 3600 * 1_000_000_000 // a pause between two transactions that is longer than this, in ns, is a gap
	tickEvery   = shortestGap / 2      // leaves another member time to submit the Tick command if the first one fails
)

// advance sets the state machine's time from a transaction's event time.
func (m *Machine) advance(eventTime int64) {
	now := eventTime - m.step.Lead - m.step.Shift
	passed := now - m.Time()
	if passed > 0 && m.needsClock() {
		m.run(passed)
	}
	if passed > shortestGap && m.step.Level >= level.Outages {
		m.noteGap(passed)
	}

	before := m.step.Time
	m.step.Time = now - m.step.Gaps
	m.noteOutage(m.step.Time - before)

	if m.corrections.Pending() {
		m.corrections.TakeStep()
		m.timers.FollowStep()
	}
}

func (m *Machine) noteGap(length int64) {
	if m.step.Level >= level.AgeingGaps {
		m.step.GapHours += shortestGap
		length -= shortestGap
	}
	m.step.Gaps += length
}

// Time returns the steady time of the last transaction, ns since 1970.
func (m *Machine) Time() int64 { return m.step.SteadyTime() }

// ConsensusTime returns the time of the last transaction that clients see, ns since 1970.
func (m *Machine) ConsensusTime() int64 { return m.step.ConsensusTime() }

// EventTime returns the time of the last transaction on the scale of ApplyFrom.
func (m *Machine) EventTime() int64 { return m.step.EventTime() }

// Corrections returns the corrections of consensus time. The caller must only read them.
func (m *Machine) Corrections() *corrections.Table { return &m.corrections }

// noteRestore executes a command.Restored.
func (m *Machine) noteRestore(c *command.Restored) effect.Outcome {
	outcome := m.corrections.NoteRestore(c)
	if outcome == effect.Applied {
		m.timers.KeepTimeLeft()
	}
	return outcome
}

// Gaps returns the difference, in ns, between steady time and the times in Result, Retained,
// Delivery and the views. Unlike their own field Gaps, it does not include corrections.
func (m *Machine) Gaps() int64 { return m.step.Gaps }

// BanGaps returns the difference, in ns, between steady time and the time in BanEntry.
func (m *Machine) BanGaps() int64 { return m.step.Gaps + m.step.GapHours }

// Deadline returns the steady time, in ns, at which the next transaction is needed. Timers only
// run when a transaction is applied, and clients may be waiting for one: for a will, for a message
// of a shared subscription to move to another session, or for a ban or queue to expire. The result
// node is the member that had the connection or submitted the ban. A transaction may also be needed
// so that idle time does not count as a gap or an outage. Ok is false if no transaction is needed.
func (m *Machine) Deadline() (at int64, node int, ok bool) {
	at, node, ok = m.awaited()

	if beat, beats := m.sessionBeat(); beats {
		// The beats lead up to an awaited time, since a node submits only one tick a second.
		phase := int64(0)
		if ok {
			phase = at
		}
		if next := nextMultiple(m.step.Time, beat, phase); !ok || next < at {
			return next + m.step.Gaps, m.running.submitter, true
		}
	} else if next := nextMultiple(m.step.Time, tickEvery, 0); m.mayExpire() && (!ok || next < at) {
		return next + m.step.Gaps, 0, true
	}
	return at + m.step.Gaps, node, ok
}

// awaited returns the first time of the state machine for which a client may be waiting.
func (m *Machine) awaited() (at int64, node int, ok bool) {
	consider := func(t int64, member int) {
		if !ok || t < at {
			at = t
			node = member
			ok = true
		}
	}

	if t := m.sessions.urgentTimers.first(); t != nil {
		member := t.session.conn.Node
		if follower.Is(member) { // only members tick for deadlines
			member = 0
		}
		consider(t.at+m.step.Outages, member)
	}
	if b := m.bans.First(); b != nil {
		consider(b.Until+m.step.GapHours, b.Node)
	}
	if len(m.work.idle) > 0 {
		consider(m.work.idle[0].ends()+m.step.Outages, 0)
	}
	if m.corrections.Pending() {
		consider(m.step.Time, 0)
	}
	return at, node, ok
}

// mayExpire reports whether anything would age too little if idle time counted as a gap.
func (m *Machine) mayExpire() bool {
	waits := len(m.sessions.urgentTimers.timers) + len(m.sessions.otherTimers.timers) +
		limit.OneIf(m.bans.First() != nil) + len(m.retained.expiring) + len(m.work.idle) +
		m.step.Counts.Queued + m.waiting.reserved.Count
	return m.step.Level >= level.Outages && waits > 0
}

// nextMultiple returns the first time after now that differs from phase by a multiple of period.
// Such a time rarely changes, which saves the caller of Deadline from resetting its timer.
func nextMultiple(now, period, phase int64) int64 {
	return now + period - (now%period-phase%period+period)%period
}
