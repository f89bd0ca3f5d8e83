package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
)

// The end of one session can be much work, since its will may have many subscribers. So the
// timers of each member's sessions have a budget (budget.go), and beyond it they are overdue
// until a check ends. Clients cannot tell from their own sessions: a CONNECT first runs its
// session's overdue timers.

// unsettledMark stands in a session's record in place of the will's time if the session
// is unsettled. Its lag is added, which leaves it far below the time of any will.
const unsettledMark = 1

// settleLater leaves it to a timer to settle a session whose connection has ended at the
// given time. The lag does not delay that, only the timers that are then started.
func (m *Machine) settleLater(s *session, since int64, lag byte) {
	if s.expiry == 0 {
		lag = 0 // it has ended already; see hasEnded
	}

	s.endAt = timer{session: s, at: since, ends: true, urgent: true, settles: true, lag: lag}
	m.sessions.startTimer(&s.endAt)
	m.changes.touch(s)
}

// start returns the time from which an unsettled session's expiry and will delay count.
func (t *timer) start() int64 { return after(t.at, uint32(t.lag)) }

// unsettled reports whether the session is disconnected, and Machine.settle has yet to be called.
func (s *session) unsettled() bool { return s.endAt.settles }

// storedWillAt returns the time of the will for the session's record.
func (s *session) storedWillAt() uint64 {
	if s.unsettled() {
		return unsettledMark + uint64(s.endAt.lag)
	}
	return uint64(s.willAt.at)
}

// endsAt returns when a disconnected session ends, unless its expiry is Never.
func (s *session) endsAt() int64 {
	if s.unsettled() {
		return after(s.endAt.start(), s.expiry)
	}
	return s.endAt.at
}

// hasEnded reports whether a session is over, and only waits for the budget to be removed.
func (m *Machine) hasEnded(s *session) bool {
	// While a transaction ends its connection, a session is disconnected but has no timer yet.
	expires := s.endAt.in != nil && s.expiry != Never
	return expires && s.endsAt() <= m.time && (s.unsettled() || !m.mayRunTimers(s.conn.Node) || m.tooLongAlone())
}

// owesWill reports whether the client has a will without delay that still waits to be published.
func (m *Machine) owesWill(client string) bool {
	s := m.sessions.byClient[client]
	return s != nil && s.unsettled() && s.will != nil && min(s.willDelay, s.expiry) == 0
}

// overdueIndex returns the place of a node's timers in sessions.overdue. All followers share one, as
// they share their budget.
func overdueIndex(node int) int {
	if follower.Is(node) {
		return 0
	}
	return 1 + node
}

// postpone moves a due timer to the overdue timers of its session's node. That is not stored:
// after a Load, the first transaction moves the same timers again.
func (all *sessions) postpone(t *timer) {
	i := overdueIndex(t.session.conn.Node)
	for len(all.overdue) <= i {
		all.overdue = append(all.overdue, &schedule{})
	}

	t.in.Remove(t.heapIndex)
	t.in = all.overdue[i]
	t.in.Push(t)
}

func (all *sessions) countOverdue(node int) int {
	if i := overdueIndex(node); i < len(all.overdue) {
		return len(*all.overdue[i])
	}
	return 0
}

// restartOverdue undoes postpone for all timers.
func (all *sessions) restartOverdue() {
	for _, timers := range all.overdue {
		for _, t := range *timers {
			all.startTimer(t)
		}
	}
	all.overdue = nil
}

// runOverdueTimers runs the overdue timers of the client's session, if it has one.
func (m *Machine) runOverdueTimers(client string, res *Result) {
	s := m.sessions.byClient[client]
	if s == nil || m.level < level.Budgets {
		return
	}

	if s.unsettled() {
		m.runTimer(&s.endAt, res)
	}
	for _, t := range [...]*timer{&s.willAt, &s.endAt} {
		if t.in != nil && t.at <= m.time {
			m.runTimer(t, res)
		}
	}
}
