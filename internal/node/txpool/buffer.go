package txpool

import (
	"sync"

	"github.com/foxmq/foxmq/internal/util/fair"
)

// maxBlock is the largest size of a block that commands share.
const maxBlock = 8 << 10

// buffer is a submitter's memory for encoding commands outside the lock.
//
// Consecutive commands of a client lie side by side in one block, which the loop reads far faster than separate allocations.
// Different clients never share a block: one command that waits long would keep the others' memory alive. Blocks double in size, so
// a client's blocks take at most three times what it has submitted in a row.
type buffer struct {
	scratch []byte
	owner   fair.Key // the client that block belongs to
	block   []byte
}

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// keep returns a copy of a client's command.
func (b *buffer) keep(from fair.Key, command []byte) []byte {
	if from != b.owner {
		b.owner, b.block = from, nil
	}
	if len(command) > cap(b.block)-len(b.block) {
		b.block = make([]byte, 0, max(len(command), min(2*cap(b.block), maxBlock)))
	}
	b.block = append(b.block, command...)
	return b.block[len(b.block)-len(command) : len(b.block) : len(b.block)]
}
