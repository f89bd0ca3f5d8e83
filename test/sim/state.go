package sim

import (
	"encoding/binary"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
)

// transaction is a simulated transaction. It takes effect only if its number is the next one within
// its node's run (incarnation).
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

// state is the state of a simulated replicated state machine: the last applied round, and the next
// transaction number of each member.
type state struct {
	round     uint64
	sequences []sequence // by member
}

// sequence tracks a member's transactions: the number that the next one must have, and how many
// have taken effect.
type sequence struct {
	incarnation, number uint64
	effects             int
}

func newState(members int) state {
	return state{sequences: make([]sequence, members)}
}

func (s *state) clone() state {
	return state{s.round, slices.Clone(s.sequences)}
}

// apply applies a round's transactions, and calls effect for each that takes effect.
func (s *state) apply(r *consensus.Round, effect func(transaction)) {
	for i := range r.Events {
		e := r.Events[i].Event
		e.EachTransaction(func(_ int, b []byte) {
			if t, ok := decode(b); ok && t.node == e.Creator && s.sequences[t.node].take(&t) {
				effect(t)
			}
		})
	}
	s.round = r.Number
}

// take reports whether a transaction takes effect, and if so counts it.
func (s *sequence) take(tx *transaction) bool {
	if tx.incarnation > s.incarnation {
		s.incarnation, s.number = tx.incarnation, 0
	}
	if tx.incarnation < s.incarnation || tx.number != s.number {
		return false
	}
	s.number++
	s.effects++
	return true
}
