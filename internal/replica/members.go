package replica

import (
	"crypto/ecdsa"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/codec"
)

type memberSet struct {
	list   *membership.List               // see SetMembers
	nodes  []*node                        // by member number, including former members
	signed func(*event.LevelPromise) bool // see VerifyPromises

	authorsSince authorsSince
}

// SetMembers tells the state machine which members order the following transactions: the present
// list, or the next list once it is decided. The state changes only with the next transaction, so
// the old members finish with the same state with which the new members begin. Until SetMembers is
// called, the state machine does not know the members' keys, and members cannot change.
func (m *Machine) SetMembers(l *membership.List) {
	m.members.list = l
	m.trust.view = nil
}

// Poll returns the vote on the next list of members. It returns the same pointer until the
// vote changes.
func (m *Machine) Poll() *membership.Poll {
	if m.switching() {
		return noPoll
	}
	return m.meta.poll
}

var noPoll = &membership.Poll{}

func (m *Machine) switching() bool { return m.members.list.Number > m.meta.switches+1 }

// switchList adapts the state to a new list of members, and ends the connections of those that have
// left. It drops all reports that a member is down (see Suspect), since the size of a supermajority
// may have changed.
func (m *Machine) switchList(res *effect.Result) {
	for _, member := range m.meta.poll.Leaving {
		m.releaseMember(m.members.nodes[member], res)
		m.dropAssemblies(m.members.nodes[member])
		m.step.Changes.Drop(m.members.nodes[member])
		m.trust.setVote(m.members.nodes[member], nil)

		// Reset the member's state, since a faulty member may have used up all incarnation numbers.
		m.members.nodes[member] = newNode(member)
	}
	for i := range m.members.nodes {
		m.members.nodes[i].suspectedBy = nil
		m.followers.withdrawSuspicions(i)
	}
	m.grow(m.members.list.Members[len(m.members.list.Members)-1].Number + 1)
	m.meta.switches, m.meta.poll = m.members.list.Number-1, noPoll
	m.corrections.Forget()
	m.recountAnnouncements()
	m.countTrustVotes(res)

	// The open check may lack only the answer of a member that has left, so ask again.
	if m.budgets.check > 0 {
		m.budgets.beginCheck()
	}
}

// grow makes room for members with numbers below the argument width.
func (m *Machine) grow(width int) {
	for len(m.members.nodes) < width {
		m.members.nodes = append(m.members.nodes, newNode(len(m.members.nodes)))
	}
	m.meta.width = len(m.members.nodes)
}

// resetMembers replaces all members by the given number of founding members.
func (m *Machine) resetMembers(members int) {
	m.members.nodes = nil
	m.meta.switches = 0
	m.meta.poll = noPoll
	m.SetMembers(membership.Founding(make([]*ecdsa.PublicKey, members)))
	m.budgets = budgets{State: m.budgets.State, step: &m.step, members: &m.members, followers: &m.followers}
	m.grow(members)
}

// updatePoll stores the state of the vote after an Approve or Confirm command. If next is nil, the
// command was not accepted.
func (m *Machine) updatePoll(next *membership.Poll) effect.Outcome {
	if next == nil {
		return effect.Stale
	}
	m.meta.poll = next
	return effect.Applied
}

// appendMembers appends the number of member changes and the current vote to the stored meta
// record. It appends nothing if there is neither.
func (m *meta) appendMembers(dst []byte) []byte {
	if m.switches == 0 && m.poll.Empty() {
		return dst
	}
	dst = codec.AppendNumbers(dst, m.switches, uint64(m.width))
	return m.poll.Append(dst)
}

// members reads what appendMembers wrote.
func (l *loader) members() {
	m := l.machine
	switches := l.Uvarint()
	width := l.Uvarint()
	poll, rest, err := membership.DecodePoll(l.Rest)

	l.Check(err == nil, "malformed vote on a member list")
	l.Check(m.step.Level >= level.MemberChanges, "member changes are not supported at this machine level")
	l.Check(width <= event.MaxMembers, "too many members")
	if l.Err != nil {
		return
	}

	m.grow(int(width))
	for _, member := range poll.Leaving {
		l.Check(member < m.meta.width, "unknown member")
	}

	m.meta.switches = switches
	m.meta.poll = poll
	l.Rest = rest
}
