package replica

import (
	"crypto/ecdsa"
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Approve is the word of the submitter's operator for the next list of members (package membership). It replaces the
// submitter's earlier one. The outcome is Stale if it has lapsed, if the list cannot follow the present one, or if one has
// been decided.
type Approve struct {
	List  *membership.List // nil withdraws the approval
	Until int64            // consensus time in ns
}

// Confirm carries a newcomer's word that it is ready. The outcome is Stale if that does not count.
type Confirm struct {
	List event.Domain // the digest of an approved list
	Word event.Word
}

func (*Approve) connection() uint64 { return 0 }
func (*Confirm) connection() uint64 { return 0 }

// Append implements Command.
func (a *Approve) Append(dst []byte) []byte {
	if dst = append(dst, kindApprove); a.List == nil {
		return dst
	}
	return a.List.Append(binary.AppendUvarint(dst, uint64(a.Until)))
}

// Append implements Command.
func (c *Confirm) Append(dst []byte) []byte {
	return append(c.Word.Append(append(dst, kindConfirm)), c.List[:]...)
}

func (d *decoder) approve() *Approve {
	d.require(level.Queues)
	if d.Err != nil || len(d.Rest) == 0 {
		return &Approve{}
	}
	until := d.Uvarint()
	list, rest, err := membership.DecodeList(d.Rest)
	if d.Rest = rest; err != nil || until > math.MaxInt64 {
		d.Fail("approval")
	}
	return &Approve{List: list, Until: int64(until)}
}

func (d *decoder) confirm() *Confirm {
	d.require(level.Queues)
	promise, rest, err := event.DecodeWord(d.Rest)
	if d.Rest = nil; err != nil || len(rest) != len(event.Domain{}) {
		d.Fail("word")
		return nil
	}
	return &Confirm{List: event.Domain(rest), Word: promise}
}

// Seat tells the machine which list orders the transactions that follow: the one of its state, or the one that it has decided
// on. The state changes only with the next transaction, so the old graph ends with the same one with which the new graph
// begins. Without a call the machine knows no keys, and no list can follow.
func (m *Machine) Seat(l *membership.List) { m.list = l }

// Poll returns what has been said about the list after that of Seat. It returns the same pointer until that changes.
func (m *Machine) Poll() *membership.Poll {
	if m.switching() {
		return noPoll
	}
	return m.poll
}

var noPoll = &membership.Poll{}

func (m *Machine) switching() bool { return m.list.Number > m.switches+1 }

// enter makes the state that of the new list: the connections of members that have left end. Suspicions are dropped, since
// their number was counted against another supermajority.
func (m *Machine) enter(res *Result) {
	for _, member := range m.poll.Leaving {
		m.bury(m.nodes[member], res)
		m.changes.drop(m.nodes[member])
		m.nodes[member] = newNode(member) // a liar may have used up the incarnations
	}
	for i := range m.nodes {
		m.nodes[i].suspectedBy = nil
	}
	m.widen(m.list.Members[len(m.list.Members)-1].Number + 1)
	m.switches, m.poll = m.list.Number-1, noPoll
}

// widen makes room for members with numbers below width.
func (m *Machine) widen(width int) {
	for len(m.nodes) < width {
		m.nodes = append(m.nodes, newNode(len(m.nodes)))
	}
	m.width = len(m.nodes)
}

// found makes the state that of a founding list of so many members.
func (m *Machine) found(members int) {
	m.nodes, m.switches, m.poll = nil, 0, noPoll
	m.list = membership.Founding(make([]*ecdsa.PublicKey, members))
	m.widen(members)
}

// member returns the state of a member, which is empty for a newcomer before the first transaction of its list.
func (m *Machine) member(number int) *node {
	if number >= len(m.nodes) {
		return &node{}
	}
	return m.nodes[number]
}

// polled takes over the result of a method of the poll.
func (m *Machine) polled(next *membership.Poll) Outcome {
	if next == nil {
		return Stale
	}
	m.poll = next
	return Applied
}

// appendMembers appends the end of the meta record, which is empty until a list is approved.
func (m *meta) appendMembers(dst []byte) []byte {
	if m.switches == 0 && m.poll.Empty() {
		return dst
	}
	return m.poll.Append(appendNumbers(dst, m.switches, uint64(m.width)))
}

// members reads what appendMembers wrote.
func (l *loader) members() {
	d, m := &l.decoder, l.machine
	switches, width := d.Uvarint(), d.Uvarint()
	poll, rest, err := membership.DecodePoll(d.Rest)
	if !l.check(err == nil && m.level >= level.Queues && width <= event.MaxMembers, "members") {
		return
	}
	m.widen(int(width))
	for _, member := range poll.Leaving {
		l.check(member < m.width, "unknown member")
	}
	m.switches, m.poll, d.Rest = switches, poll, rest
}
