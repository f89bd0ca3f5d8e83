package merkle

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Batch computes the SHA-256 of many short messages. The zero value is empty. It is not safe for
// concurrent use.
//
// Each round of SHA-256 waits for the one before it, so a single message leaves half of a
// processor's SHA unit idle. On amd64 a Batch therefore hashes two messages at a time. On other
// processors, with the build tag purego, or in FIPS mode it calls crypto/sha256.
type Batch struct {
	// Buffer holds the messages. To add a message, append its bytes and call End. The bytes may be
	// changed until Sum is called.
	Buffer []byte

	messages []message
	next     int // where the next message begins
}

// message is the location of one message in the Buffer. The message's SHA-256 padding follows
// it there.
type message struct{ start, size int }

// blocks returns the number of SHA-256 blocks in the message with its padding, which is a 1 bit,
// zeros and the size in 8 bytes (FIPS 180-4, 5.1.1).
func (m message) blocks() int { return (m.size+8)/sha256.BlockSize + 1 }

// End ends the message that has been appended to the Buffer.
func (b *Batch) End() {
	m := message{b.next, len(b.Buffer) - b.next}
	b.messages, b.next = append(b.messages, m), m.start+m.blocks()*sha256.BlockSize
	b.Buffer = slices.Grow(b.Buffer, b.next-len(b.Buffer))[:b.next]
	padding := b.Buffer[m.start+m.size:]
	clear(padding)
	padding[0] = 0x80
	binary.BigEndian.PutUint64(padding[len(padding)-8:], uint64(m.size)*8)
}

// Len returns the number of messages.
func (b *Batch) Len() int { return len(b.messages) }

// Sum returns the hashes of the messages in their order, and empties the batch. The result reuses
// the memory of the given slice.
func (b *Batch) Sum(space []Hash) []Hash {
	sums := slices.Grow(space[:0], len(b.messages))[:len(b.messages)]
	b.sum(sums)
	b.Buffer = b.Buffer[:0]
	b.messages = b.messages[:0]
	b.next = 0
	return sums
}

// sumEach hashes one message after the other.
func (b *Batch) sumEach(sums []Hash) {
	for i := range b.messages {
		sums[i] = b.sumOne(i)
	}
}

func (b *Batch) sumOne(i int) Hash {
	return sha256.Sum256(b.Buffer[b.messages[i].start:][:b.messages[i].size])
}
