// Package lthash implements an incremental hash of a set. Adding or removing an element takes
// constant time, and the hash depends only on the elements, not on the order of the operations.
//
// The algorithm is LtHash: each element is expanded to 1,024 numbers of 16 bits, called lanes,
// and the hash is the lane-by-lane sum of all elements. Finding two sets with the same hash is as
// hard as finding short vectors in a lattice. With 1,024 lanes, the estimated security is more
// than 200 bits.
//
// An element is expanded with AES-256 in counter mode, using the element's SHA-256 as the key and
// starting from a zero counter block. With hardware AES, this is several times faster than an
// extendable-output hash function.
//
// # Concurrency
//
// A Hash must be used by one goroutine at a time.
package lthash

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
)

const (
	lanes = 1024
	size  = 2 * lanes // bytes
)

// Seed is the SHA-256 of an element. Add and Remove need only the seed, not the element itself.
type Seed [sha256.Size]byte

// SeedOf returns the element's seed. Different elements must have different encodings.
func SeedOf(element []byte) Seed { return sha256.Sum256(element) }

// Hash is the hash of a set. The zero value is the hash of the empty set.
type Hash struct {
	words  [size / 8]uint64 // four lanes each
	stream [size]byte       // lanes of the current element
}

// tops masks the highest bit of each lane in a word. These bits are added with XOR, because a carry
// would spill into the next lane.
const tops = 0x8000_8000_8000_8000

// Add adds an element, which must not be in the set.
func (h *Hash) Add(s *Seed) {
	h.expand(s)
	for i := range h.words {
		a, b := h.words[i], binary.LittleEndian.Uint64(h.stream[8*i:])
		h.words[i] = (a&^tops + b&^tops) ^ (a^b)&tops
	}
}

// Remove removes an element, which must be in the set.
func (h *Hash) Remove(s *Seed) {
	h.expand(s)
	for i := range h.words {
		a, b := h.words[i], binary.LittleEndian.Uint64(h.stream[8*i:])
		h.words[i] = (a | tops - b&^tops) ^ (a^^b)&tops
	}
}

// expand writes the element's lanes into stream.
func (h *Hash) expand(s *Seed) {
	block, err := aes.NewCipher(s[:])
	if err != nil {
		panic(err) // cannot happen: a seed has the length of an AES-256 key
	}
	clear(h.stream[:])
	var zero [aes.BlockSize]byte
	cipher.NewCTR(block, zero[:]).XORKeyStream(h.stream[:], h.stream[:])
}

// Sum returns the SHA-256 of the lanes, each in little-endian order.
func (h *Hash) Sum() [sha256.Size]byte {
	for i, word := range h.words {
		binary.LittleEndian.PutUint64(h.stream[8*i:], word)
	}
	return sha256.Sum256(h.stream[:])
}
