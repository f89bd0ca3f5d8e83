package replica

import (
	"encoding/binary"
	"math/bits"
)

// interner caches recently used topics that were found valid, so that frequent topics are neither allocated nor
// validated again. It does not affect results. The zero value is ready for use. A nil interner caches nothing.
type interner struct {
	slots [1 << internBits]string
}

const (
	internBits   = 11
	internLength = 256 // bytes; longer topics are not cached
)

// lookup returns the cached string that equals b.
func (t *interner) lookup(b []byte) (string, bool) {
	if t == nil || len(b) == 0 || len(b) > internLength {
		return "", false
	}
	s := t.slots[internSlot(b)]
	return s, s == string(b)
}

// keep caches s, replacing the string in the same slot.
func (t *interner) keep(s string) {
	if t == nil || len(s) == 0 || len(s) > internLength {
		return
	}
	t.slots[internSlot([]byte(s))] = s
}

// internSlot hashes eight bytes at a time. Colliding topics only make the cache less effective.
func internSlot(b []byte) uint64 {
	const odd = 0x9e3779b97f4a7c15 // 2⁶⁴ divided by the golden ratio: the highest bits of a product depend on all bits
	var h, rest uint64
	for ; len(b) >= 8; b = b[8:] {
		h = bits.RotateLeft64((h^binary.LittleEndian.Uint64(b))*odd, 32)
	}
	for _, c := range b {
		rest = rest<<8 | uint64(c)
	}
	return (h ^ rest) * odd >> (64 - internBits)
}
