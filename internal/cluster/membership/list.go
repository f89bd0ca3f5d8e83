// Package membership has the rules by which the members of a cluster change while it runs.
//
// The members form a [List]. A [Poll], which is part of the replicated state, collects approvals of
// proposed lists and decides on one. The current hashgraph then ends at the next round at which the
// members vote on the state's hash. Those votes form a [Change], with which the members of the new
// list begin a new hashgraph on the same state (package epoch).
//
// The package is pure: times are passed as arguments. Its callers are internal/replica and
// internal/node. docs/internals/decisions/0009-members.md explains why this is safe.
package membership

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// ErrRemoved means that a node was a member, but is not in the present list.
var ErrRemoved = errors.New("this node was removed from the cluster")

// Member is one node of a list.
type Member struct {
	Number int // stays the same in all lists; the replicated state and operators name members by it
	Key    *ecdsa.PublicKey
	Addr   string // its address when the list was made; "" in the founding list
}

// List holds the members of a cluster between two changes. A member's index in the list is its
// slot. Events and votes name their creators by slot. A List is immutable.
type List struct {
	Number  uint64   // the founding list is 1
	Members []Member // by ascending number
}

// Founding returns the first list of a cluster, in which numbers and slots are the same.
func Founding(keys []*ecdsa.PublicKey) *List {
	l := &List{Number: 1, Members: make([]Member, len(keys))}
	for i, key := range keys {
		l.Members[i] = Member{Number: i, Key: key}
	}
	return l
}

// Size returns how many members there are.
func (l *List) Size() event.Members { return event.Members(len(l.Members)) }

// Keys returns the members' keys, by slot.
func (l *List) Keys() []*ecdsa.PublicKey {
	return container.Map(l.Members, func(m Member) *ecdsa.PublicKey { return m.Key })
}

// Numbers returns the numbers of the members in these slots.
func (l *List) Numbers(slots []int) []int {
	numbers := slices.Clone(slots)
	for i, slot := range slots {
		numbers[i] = l.Members[slot].Number
	}
	return numbers
}

// Numbers returns the numbers of the members.
func Numbers(members []Member) (numbers []int) {
	for _, m := range members {
		numbers = append(numbers, m.Number)
	}
	return numbers
}

// Slot returns the slot of the member with the number, or -1.
func (l *List) Slot(number int) int {
	return slices.IndexFunc(l.Members, func(m Member) bool { return m.Number == number })
}

// Find returns the slot of the member with the key, or -1.
func (l *List) Find(key *ecdsa.PublicKey) int {
	return slices.IndexFunc(l.Members, func(m Member) bool { return m.Key != nil && m.Key.Equal(key) })
}

// Without returns the members whose keys are not in the other list.
func (l *List) Without(other *List) []Member {
	return slices.DeleteFunc(slices.Clone(l.Members), func(m Member) bool { return other.Find(m.Key) >= 0 })
}

// Digest returns a hash that identifies the list.
func (l *List) Digest() event.Domain { return sha256.Sum256(l.Append([]byte("foxmq members 1\n"))) }

// ID returns the first bytes of the digest as text. Operators use it to compare lists.
func (l *List) ID() string { return event.ID(l.Digest()).String() }

// Next returns the list that results from removing the members whose numbers are in the argument
// leave, and adding the members in the argument join. A joining member with the number of a present
// member replaces that member. A joining member with a negative number gets the lowest number that
// is in neither the old list nor the new one.
func (l *List) Next(leave []int, join []Member) (*List, error) {
	next := &List{Number: l.Number + 1, Members: slices.Clone(l.Members)}
	leave = slices.Clone(leave)
	for _, m := range join {
		if m.Number >= 0 {
			leave = append(leave, m.Number)
		}
	}
	for _, number := range leave {
		slot := next.Slot(number)
		if slot < 0 {
			return nil, fmt.Errorf("member %d is not in list %d, or is named twice", number, l.Number)
		}
		next.Members = slices.Delete(next.Members, slot, slot+1)
	}
	for _, m := range join {
		for free := 0; m.Number < 0; free++ {
			if l.Slot(free) < 0 && next.Slot(free) < 0 {
				m.Number = free
			}
		}
		next.Members = append(next.Members, m)
	}
	slices.SortFunc(next.Members, func(a, b Member) int { return a.Number - b.Number })
	return next, next.Follows(l)
}

// Follows returns an error if the list cannot be the successor of the present one.
func (l *List) Follows(present *List) error {
	if l.Number != present.Number+1 {
		return fmt.Errorf("list %d cannot follow list %d", l.Number, present.Number)
	}
	if err := l.check(); err != nil {
		return err
	}
	stay := 0
	for _, m := range l.Members {
		if slot := present.Find(m.Key); slot >= 0 {
			if was := present.Members[slot].Number; was != m.Number {
				return fmt.Errorf("member %d has the key of member %d", m.Number, was)
			}
			stay++
		}
	}
	switch {
	case stay == 0: // joining members know only the new list, and fetch the state from its members
		return errors.New("at least one member must stay; make the change in two steps")
	case stay == len(l.Members) && stay == len(present.Members):
		return errors.New("the list has the same members as the present one")
	}
	return nil
}

// maxAddr bounds an address in bytes: a host name and a port.
const maxAddr = 253 + 6

// check returns an error if the list is invalid regardless of the list before it.
func (l *List) check() error {
	if len(l.Members) == 0 {
		return errors.New("a cluster needs at least one member")
	}
	last := -1
	for slot, m := range l.Members {
		switch {
		case m.Number <= last || m.Number >= event.MaxMembers:
			return fmt.Errorf("member %d: numbers must ascend, from 0 to %d", m.Number, event.MaxMembers-1)
		case l.Find(m.Key) != slot:
			return fmt.Errorf("member %d has the key of another member", m.Number)
		case len(m.Addr) > maxAddr:
			return fmt.Errorf("member %d: the address is too long", m.Number)
		}
		last = m.Number
	}
	return nil
}

// Change describes the end of the old list's graph and the start of the new list's graph. With
// enough votes it proves the change to anybody who knows the old list.
type Change struct {
	List  *List             // the new list
	Round uint64            // the last round of the old graph
	State [sha256.Size]byte // digest of the state with which the new graph begins
	Next  event.Domain      // identifies the new graph (see End); it is the digest that Votes sign
	Votes []event.Vote      // by ascending slot in the old list
}

// End returns the Change, still without votes, that ends a graph after the given round. A domain is
// a hash that identifies one graph and is part of every signature in it. The new graph's domain is
// a hash of the old domain, the round and the state, so no domain occurs twice.
func End(domain event.Domain, next *List, round uint64, state [sha256.Size]byte) *Change {
	b := append([]byte("foxmq change of members\n"), domain[:]...)
	b = binary.BigEndian.AppendUint64(b, round)
	b = append(b, state[:]...)
	return &Change{List: next, Round: round, State: state, Next: sha256.Sum256(next.Append(b))}
}

// Proves reports whether enough members of the old list have voted for the change, in the graph
// with that domain.
func (c *Change) Proves(old *List, domain event.Domain) bool {
	if len(c.Votes) < old.Size().Certifying() || c.List.Follows(old) != nil ||
		c.Next != End(domain, c.List, c.Round, c.State).Next {
		return false
	}
	last := -1
	for _, v := range c.Votes {
		if v.Creator <= last || v.Creator >= len(old.Members) || v.Round != c.Round || v.Digest != c.Next ||
			!v.Verify(old.Members[v.Creator].Key, domain) {
			return false
		}
		last = v.Creator
	}
	return true
}
