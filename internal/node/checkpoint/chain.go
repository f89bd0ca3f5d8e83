package checkpoint

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus"
)

// Chain identifies a stream up to an index: its hash is over the events with transactions, their times and their effects.
type Chain struct {
	Index uint64 // of the last transaction of an event, 0 before the first
	Hash  [sha256.Size]byte
}

// chainSize is the length in bytes of an encoded Chain.
const chainSize = 8 + sha256.Size

// Next returns the chain extended by one event, whose last transaction has the index. The event's ID covers its transactions;
// effects are their results, in canonical form.
func (c *Chain) Next(o *consensus.Ordered, index uint64, effects []byte) *Chain {
	id := o.Event.ID()
	h := sha256.New()
	h.Write(c.Hash[:])
	h.Write(id[:])
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(o.Time)))
	h.Write(effects)
	next := &Chain{Index: index}
	h.Sum(next.Hash[:0])
	return next
}

func (c *Chain) append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, c.Index), c.Hash[:]...)
}

// decodeChain reads a chain from the start of b, which is long enough.
func decodeChain(b []byte) (c Chain) {
	c.Index = binary.BigEndian.Uint64(b)
	copy(c.Hash[:], b[8:])
	return c
}
