package replica

import (
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/record"
)

// Resettle adapts the state for use in another cluster with the given number of members. All
// connections end as if their nodes had restarted, and all references to former members are
// removed, as are followers and invitations. The result depends only on the state. Flush must be
// called next.
func (m *Machine) Resettle(members int) {
	var res effect.Result

	// These are not replicated, so reset them to get the same result on every node.
	m.beginWork()

	m.forgetExpectations()
	m.corrections.Forget()
	m.resettleTrust()
	m.dropFollowers(&res)
	for i := range m.members.nodes {
		m.releaseMember(m.members.nodes[i], &res)
		m.dropAssemblies(m.members.nodes[i])
	}
	for i := range m.members.nodes {
		m.step.Changes.Drop(m.members.nodes[i])
	}
	m.claims.Settle(&res)
	m.sessions.restartOverdue()
	m.resetMembers(members)
	m.recountAnnouncements()
	for _, s := range m.sessions.byClient {
		s.conn = command.Conn{Number: 1} // a placeholder: it has incarnation 0, which no node ever uses
		m.step.Changes.Touch(s)
		m.sessions.resettleRecalled(s)
	}
	for len(m.departed.byAge) > 0 { // they name the old nodes
		m.departed.remove(m.departed.byAge[0])
	}
	m.bans.Resettle()
	m.timers.Resettle()
	for _, o := range m.ownerships.byID {
		o.Resettle()
		m.step.Changes.Touch(o)
	}
	m.keyValues.Resettle()
	m.forgetAuthors()
}

// DropScheduled discards all timers and wills, and returns how many there were. It is for a state
// that Resettle adapts next, which would otherwise publish the wills.
func (m *Machine) DropScheduled() (delayed, wills int) {
	delayed = m.timers.DropAll()

	drop := func(w *willOwner, stored record.Record) {
		if w.will != nil {
			wills++
			m.sessions.clearWill(w)
			m.step.Changes.Touch(stored)
		}
	}
	for _, s := range m.sessions.byClient {
		s.willAt.stop()
		drop(&s.willOwner, s)
	}
	for n := range m.allNodes {
		for _, v := range n.visitors {
			drop(&v.willOwner, v)
		}
	}
	return delayed, wills
}
