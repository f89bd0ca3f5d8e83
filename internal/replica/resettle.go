package replica

// Resettle adapts the state for use in another cluster with the given number of members. All connections end as if their nodes had
// restarted, and all references to former members are removed. The result depends only on the state. Flush must be called next.
func (m *Machine) Resettle(members int) {
	var res Result
	m.messages = 0 // not part of the state
	for i := range m.nodes {
		m.releaseMember(m.nodes[i], &res)
	}
	for i := range m.nodes {
		m.changes.drop(m.nodes[i])
	}
	m.resetMembers(members)
	for _, s := range m.clients {
		s.conn = Conn{Number: 1} // incarnation 0 is never used by a node
		m.changes.touch(s)
	}
	for _, b := range m.bans.byTarget {
		e := *b.BanEntry
		e.Node, b.BanEntry = 0, &e
		m.changes.touch(b)
	}
	for _, stored := range m.keyValues.byKey {
		e := *stored.Entry
		e.Node, stored.Entry = 0, &e
		m.changes.touch(stored)
	}
}
