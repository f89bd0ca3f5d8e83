package replica

import "slices"

// apply records or withdraws the submitter's suspicion that another member is down. If a
// supermajority suspects a member at the same time, it is declared dead.
func (c *Suspect) apply(m *Machine, res *Result) Outcome {
	if m.members.list.Slot(c.Member) < 0 || c.Member == res.Node {
		return Invalid
	}
	n := m.members.nodes[c.Member]
	if c.Incarnation != n.incarnation {
		return Stale
	}
	if c.Withdraw {
		return n.withdrawSuspicion(res.Node)
	}
	if !m.Serves(c.Member) {
		return Unknown
	}
	if index, found := slices.BinarySearch(n.suspectedBy, res.Node); !found {
		n.suspectedBy = slices.Insert(n.suspectedBy, index, res.Node)
	}
	if len(n.suspectedBy) >= m.members.list.Size().Quorum() {
		n.deaths++
		m.releaseMember(n, res)
	}
	return Applied
}

// withdrawSuspicion removes the given member from the members that consider n down.
func (n *node) withdrawSuspicion(by int) Outcome {
	index, found := slices.BinarySearch(n.suspectedBy, by)
	if !found {
		return Unknown
	}
	n.suspectedBy = slices.Delete(n.suspectedBy, index, index+1)
	return Applied
}

// releaseMember ends the connections, bridge ownerships and suspicions of a member that has
// restarted, left or been declared dead.
func (m *Machine) releaseMember(n *node, res *Result) {
	n.suspectedBy = n.suspectedBy[:0]
	for i := range m.members.nodes {
		m.members.nodes[i].withdrawSuspicion(n.member)
	}
	for _, s := range n.overtaken {
		m.forgetOvertaken(s)
	}
	m.dropPieces(n)
	m.dropMessageFragments(n)
	m.endConnections(n, res)
	for _, c := range n.claimants {
		m.disown(c)
	}
	m.freeBridges(n.member)
}

// Incarnation returns the member's latest incarnation, or 0 if it has not submitted a
// transaction yet.
func (m *Machine) Incarnation(member int) uint64 { return m.members.get(member).incarnation }

// Suspected returns the members that consider the member down, in ascending order. The list is
// valid until the next Apply.
func (m *Machine) Suspected(member int) []int { return m.members.get(member).suspectedBy }

// Deaths returns how often the member was declared dead since this node created the state machine.
func (m *Machine) Deaths(member int) uint64 { return m.members.get(member).deaths }
