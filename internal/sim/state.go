package sim

import (
	"encoding/binary"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus"
)

// transaction is a simulated transaction. It takes effect only if its number is the next one within its node's run (incarnation).
type transaction struct {
	node        int
	incarnation uint64
	number      uint64
	client      uint64 // index in source.calls
}

// transactionSize is the length of an encoded transaction in bytes.
const transactionSize = 25

func (t *transaction) encode() []byte {
	b := append(make([]byte, 0, transactionSize), byte(t.node))
	b = binary.BigEndian.AppendUint64(b, t.incarnation)
	b = binary.BigEndian.AppendUint64(b, t.number)
	return binary.BigEndian.AppendUint64(b, t.client)
}

// decode returns false if the bytes are not a transaction.
func decode(b []byte) (transaction, bool) {
	if len(b) != transactionSize {
		return transaction{}, false
	}
	return transaction{
		node:        int(b[0]),
		incarnation: binary.BigEndian.Uint64(b[1:]),
		number:      binary.BigEndian.Uint64(b[9:]),
		client:      binary.BigEndian.Uint64(b[17:]),
	}, true
}

// state is the state of a simulated replicated state machine: the last applied round, and the next transaction number
// of each member.
type state struct {
	round     uint64
	sequences []sequence // by member
	level     uint64     // level of the state machine
	supports  uint64     // the highest level that the node's program supports; not part of the replicated state
	time      int64      // consensus time of the last event
	last      int64      // consensus time of that event's last transaction

	world *World // nil: members do not change
	poll  *membership.Poll
	ended bool // the last round before a change of members has been applied
}

// sequence tracks a member's transactions: the number that the next one must have, and how many have taken effect.
type sequence struct {
	incarnation, number uint64
	effects             int
	weight              uint64 // sum of the machine level at each effective transaction, so that the level affects the state
}

func newState(members int) state {
	return state{sequences: make([]sequence, members), level: level.First, supports: level.Highest}
}

func (s *state) clone() state {
	c := *s
	c.sequences = slices.Clone(s.sequences)
	return c
}

// apply applies a round's transactions, and calls effect for each that takes effect.
func (s *state) apply(r *consensus.Round, effect func(transaction)) {
	if s.ended {
		return
	}
	for i := range r.Events {
		e := r.Events[i].Event
		s.time = r.Events[i].Time
		s.last = s.time + int64(max(0, e.Transactions()-1))*1000
		e.EachTransaction(func(_ int, b []byte) {
			t, ok := decode(b)
			switch {
			case s.decided() && s.world.sc.SwitchBug == SwitchesAtIndex && s != &s.world.check.common:
			case !ok:
				s.applyCommand(e.Creator, b)
				s.rise(b)
			case t.node == e.Creator && s.sequences[t.node].take(&t):
				s.sequences[t.node].weight += s.level
				effect(t)
			}
		})
	}
	s.round, s.ended = r.Number, s.decided() && r.Number%s.world.sc.SnapshotEvery == 0
}

// decided reports whether the next member list is decided.
func (s *state) decided() bool { return s.poll != nil && s.poll.Decided != nil }

// take reports whether a transaction takes effect, and if so counts it.
func (t *sequence) take(tx *transaction) bool {
	if tx.incarnation > t.incarnation {
		t.incarnation, t.number = tx.incarnation, 0
	}
	if tx.incarnation < t.incarnation || tx.number != t.number {
		return false
	}
	t.number++
	t.effects++
	return true
}
