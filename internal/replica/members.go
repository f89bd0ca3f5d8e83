package replica

import (
	"crypto/ecdsa"
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

type memberSet struct {
	list   *membership.List               // see SetMembers
	nodes  []*node                        // by member number, including former members
	signed func(*event.LevelPromise) bool // see VerifyPromises

	authorsSince authorsSince
}

// Approve reports that the operator of the submitting node approves a new list of members (package
// membership). It replaces that node's earlier approval. The outcome is Stale if the approval has
// expired, if the list is not a valid successor of the present one, or if the next list has already
// been decided.
type Approve struct {
	List  *membership.List // nil withdraws the approval
	Until int64            // when the approval expires, as consensus time in ns
}

// Confirm carries a joining member's signed statement that it has caught up. The outcome is Stale
// if the statement is invalid or out of date.
type Confirm struct {
	List    event.Domain // the digest of an approved list
	Promise event.LevelPromise
}

// Append implements Command.
func (a *Approve) Append(dst []byte) []byte {
	dst = append(dst, kindApprove)
	if a.List == nil {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(a.Until))
	return a.List.Append(dst)
}

// Append implements Command.
func (c *Confirm) Append(dst []byte) []byte {
	dst = append(dst, kindConfirm)
	dst = c.Promise.Append(dst)
	return append(dst, c.List[:]...)
}

func (d *decoder) approve() *Approve {
	d.require(level.MemberChanges)

	if d.Err != nil || len(d.Rest) == 0 {
		return &Approve{}
	}

	until := d.Uvarint()
	list, rest, err := membership.DecodeList(d.Rest)
	d.Rest = rest

	d.check(err == nil, "an approval has a malformed member list")
	d.check(until <= math.MaxInt64, "an approval's deadline is too large")
	return &Approve{List: list, Until: int64(until)}
}

func (d *decoder) confirm() *Confirm {
	d.require(level.MemberChanges)

	promise, rest, err := event.DecodeLevelPromise(d.Rest)
	d.Rest = nil

	d.check(err == nil, "malformed level promise")
	d.check(len(rest) == len(event.Domain{}), "a confirmation does not end with the ID of a member list")
	if d.Err != nil {
		return nil
	}
	return &Confirm{List: event.Domain(rest), Promise: promise}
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
	return m.poll
}

var noPoll = &membership.Poll{}

func (m *Machine) switching() bool { return m.members.list.Number > m.switches+1 }

// switchList adapts the state to a new list of members, and ends the connections of those that have
// left. It drops all reports that a member is down (see Suspect), since the size of a supermajority
// may have changed.
func (m *Machine) switchList(res *Result) {
	for _, member := range m.poll.Leaving {
		m.releaseMember(m.members.nodes[member], res)
		m.dropAssemblies(m.members.nodes[member])
		m.changes.drop(m.members.nodes[member])
		m.setTrustVote(m.members.nodes[member], nil)

		// Reset the member's state, since a faulty member may have used up all incarnation numbers.
		m.members.nodes[member] = newNode(member)
	}
	for i := range m.members.nodes {
		m.members.nodes[i].suspectedBy = nil
		m.followers.withdrawSuspicions(i)
	}
	m.grow(m.members.list.Members[len(m.members.list.Members)-1].Number + 1)
	m.switches, m.poll = m.members.list.Number-1, noPoll
	m.recountAnnouncements()
	m.countTrustVotes(res)

	// The open check may lack only the answer of a member that has left, so ask again.
	if m.budgets.check > 0 {
		m.beginCheck()
	}
}

// grow makes room for members with numbers below the argument width.
func (m *Machine) grow(width int) {
	for len(m.members.nodes) < width {
		m.members.nodes = append(m.members.nodes, newNode(len(m.members.nodes)))
	}
	m.width = len(m.members.nodes)
}

// resetMembers replaces all members by the given number of founding members.
func (m *Machine) resetMembers(members int) {
	m.members.nodes = nil
	m.switches = 0
	m.poll = noPoll
	m.SetMembers(membership.Founding(make([]*ecdsa.PublicKey, members)))
	m.budgets = budgets{recordState: m.budgets.recordState, members: &m.members, followers: &m.followers.budget}
	m.grow(members)
}

// updatePoll stores the state of the vote after an Approve or Confirm command. If next is nil, the
// command was not accepted.
func (m *Machine) updatePoll(next *membership.Poll) Outcome {
	if next == nil {
		return Stale
	}
	m.poll = next
	return Applied
}

// appendMembers appends the number of member changes and the current vote to the stored meta
// record. It appends nothing if there is neither.
func (m *meta) appendMembers(dst []byte) []byte {
	if m.switches == 0 && m.poll.Empty() {
		return dst
	}
	dst = appendNumbers(dst, m.switches, uint64(m.width))
	return m.poll.Append(dst)
}

// members reads what appendMembers wrote.
func (l *loader) members() {
	m := l.machine
	switches := l.Uvarint()
	width := l.Uvarint()
	poll, rest, err := membership.DecodePoll(l.Rest)

	l.check(err == nil, "malformed vote on a member list")
	l.check(m.level >= level.MemberChanges, "member changes are not supported at this machine level")
	l.check(width <= event.MaxMembers, "too many members")
	if l.Err != nil {
		return
	}

	m.grow(int(width))
	for _, member := range poll.Leaving {
		l.check(member < m.width, "unknown member")
	}

	m.switches = switches
	m.poll = poll
	l.Rest = rest
}

// Resettle adapts the state for use in another cluster with the given number of members. All
// connections end as if their nodes had restarted, and all references to former members are
// removed, as are followers and invitations. The result depends only on the state. Flush must be
// called next.
func (m *Machine) Resettle(members int) {
	var res Result

	// These are not replicated, so reset them to get the same result on every node.
	m.messages = 0
	m.meter = meter{}

	m.forgetExpectations()
	m.resettleTrust()
	m.dropFollowers(&res)
	for i := range m.members.nodes {
		m.releaseMember(m.members.nodes[i], &res)
		m.dropAssemblies(m.members.nodes[i])
	}
	for i := range m.members.nodes {
		m.changes.drop(m.members.nodes[i])
	}
	m.settleClaims(&res)
	m.sessions.restartOverdue()
	m.resetMembers(members)
	m.recountAnnouncements()
	for _, s := range m.sessions.byClient {
		s.conn = Conn{Number: 1} // a placeholder: it has incarnation 0, which no node ever uses
		m.changes.touch(s)
		m.resettleRecalled(s)
	}
	for len(m.departed.byAge) > 0 { // they name the old nodes
		m.departed.remove(m.departed.byAge[0])
	}
	for _, b := range m.bans.byTarget {
		e := *b.BanEntry
		e.Node, b.BanEntry = 0, &e
		m.changes.touch(b)
	}
	for _, t := range m.timers.byID {
		t.node = 0
		m.changes.touch(t)
	}
	for _, o := range m.ownerships.byID {
		o.node = 0
		m.changes.touch(o)
	}
	m.keyValues.resettle()
	m.forgetAuthors()
}
