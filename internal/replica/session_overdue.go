package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// The end of one session can be much work, since its will may have many subscribers. When very many
// sessions end at once, some therefore have to wait for the budget (budget.go). Their timers are
// overdue meanwhile. A client cannot resume such a session, and its will is published before
// anything that the client does on its next connection.

// unsettledAt is the time of session.endAt while afterDisconnect has yet to be called for the
// session. It is before the time of any other timer.
const unsettledAt = 1

// settleLater leaves the call of afterDisconnect to runTimers.
func (m *Machine) settleLater(s *session) {
	s.endAt = timer{session: s, at: unsettledAt, ends: true, urgent: true}
	m.sessions.startTimer(&s.endAt)
	m.changes.touch(s)
}

func (s *session) unsettled() bool { return s.endAt.at == unsettledAt }

// hasEnded reports whether a session is over, and only waits to be removed.
func (m *Machine) hasEnded(s *session) bool {
	if s.unsettled() {
		return s.expiry == 0
	}
	return m.hasBudgets() && s.endAt.overdue(m.time)
}

// runOverdueTimers runs the overdue timers of the client's session, if it has one.
func (m *Machine) runOverdueTimers(client string, res *Result) {
	s := m.sessions.byClient[client]
	if s == nil || m.level < level.Budgets {
		return
	}

	for _, t := range [...]*timer{&s.willAt, &s.endAt} {
		if t.overdue(m.time) {
			m.runTimer(t, res)
		}
	}
}

func (t *timer) overdue(now int64) bool { return t.in != nil && t.at <= now }
