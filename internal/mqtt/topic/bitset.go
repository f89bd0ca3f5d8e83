package topic

import (
	"math/bits"
	"slices"
)

// bitset is a set of small numbers, one bit for each. Numbers too large for the slice's length are
// not in the set.
type bitset []uint64

func (b *bitset) add(i int) {
	if missing := i/64 + 1 - len(*b); missing > 0 {
		*b = append(*b, make(bitset, missing)...)
	}
	(*b)[i/64] |= 1 << (i % 64)
}

// remove removes a number, which must be in the set.
func (b *bitset) remove(i int) {
	(*b)[i/64] &^= 1 << (i % 64)

	end := len(*b)
	for end > 0 && (*b)[end-1] == 0 {
		end--
	}
	*b = (*b)[:end]
	if cap(*b) > 4*end {
		*b = slices.Clip(slices.Clone(*b))
	}
}

func (b bitset) has(i int) bool { return i/64 < len(b) && b[i/64]>>(i%64)&1 == 1 }

// each calls f with the numbers in ascending order.
func (b bitset) each(f func(int)) {
	for i, word := range b {
		for ; word != 0; word &= word - 1 {
			f(64*i + bits.TrailingZeros64(word))
		}
	}
}

// numberSet is a set of small numbers. It is stored as a list, or as a bitset if that needs not
// much more memory. So its memory depends on how many numbers there are, not on their values.
type numberSet struct {
	few  []int  // the numbers as an unordered list
	many bitset // the numbers as a bitset; if it is not nil, few is unused
	size int
}

func (s *numberSet) add(i int) {
	s.size++
	switch {
	case s.many == nil:
		s.few = append(s.few, i)
		s.pack()
	case i/64 < 2*s.size:
		s.many.add(i)
	default:
		s.unpack()
		s.few = append(s.few, i)
	}
}

// remove removes a number, which must be in the set.
func (s *numberSet) remove(i int) {
	s.size--
	if s.many != nil {
		s.many.remove(i)
		if len(s.many) > 2*s.size {
			s.unpack()
		}
		return
	}

	at := slices.Index(s.few, i)
	s.few = slices.Delete(s.few, at, at+1)
	if cap(s.few) > 4*len(s.few) {
		s.few = slices.Clip(slices.Clone(s.few))
	}
}

// pack converts a list to a bitset once the bitset is no larger than the list. It checks only when
// the list has doubled.
func (s *numberSet) pack() {
	doubled := s.size >= 16 && s.size&(s.size-1) == 0 // a power of two
	if !doubled || slices.Max(s.few)/64 >= s.size {
		return
	}

	for _, i := range s.few {
		s.many.add(i)
	}
	s.few = nil
}

// unpack converts a bitset to a list.
func (s *numberSet) unpack() {
	few := make([]int, 0, s.size+1)
	s.many.each(func(i int) { few = append(few, i) })
	s.few = few
	s.many = nil
}

// include adds to b the numbers that are in both left and other. b must be at least as long
// as left.
func (b bitset) include(left, other bitset) {
	for i := range min(len(left), len(other)) {
		b[i] |= left[i] & other[i]
	}
}

// exclude removes from b the numbers that are in the argument.
func (b bitset) exclude(other bitset) {
	for i := range min(len(b), len(other)) {
		b[i] &^= other[i]
	}
}

// intersect removes the numbers that are neither in x nor in y, and returns b without trailing
// zero words.
func (b bitset) intersect(x, y bitset) bitset {
	if len(x) < len(y) {
		x, y = y, x
	}

	b = b[:min(len(b), len(x))]
	both := min(len(b), len(y))
	for i, word := range y[:both] {
		b[i] &= x[i] | word
	}
	for i := both; i < len(b); i++ {
		b[i] &= x[i]
	}

	for len(b) > 0 && b[len(b)-1] == 0 {
		b = b[:len(b)-1]
	}
	return b
}
