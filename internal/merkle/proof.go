package merkle

import (
	"errors"
	"math/bits"
)

// Source returns the hash of a node, if it has it. For a node that it lacks it is asked for the children.
type Source func(Node) (Hash, bool)

// ErrMissing is returned by Prove if the source lacks a leaf and all nodes above it.
var ErrMissing = errors.New("a hash for the proof is missing")

var errRange = errors.New("the leaves are not in the tree")

// span is the leaves in [from, to).
type span struct{ from, to uint64 }

func (s span) size() uint64 { return s.to - s.from }

// split returns the children of a subtree with several leaves. The left one is full.
func (s span) split() (left, right span) {
	middle := s.from + 1<<(bits.Len64(s.size()-1)-1)
	return span{s.from, middle}, span{middle, s.to}
}

// fold computes the hash of a subtree from those of its largest subtrees that are wholly inside or outside of proven. It visits
// the latter in the order of a proof: each after everything below its sibling.
func (s span) fold(proven span, inside, outside func(span) Hash) Hash {
	switch {
	case s.to <= proven.from || proven.to <= s.from:
		return outside(s)
	case proven.from <= s.from && s.to <= proven.to:
		return inside(s)
	}
	var l, r Hash
	if left, right := s.split(); left.to <= proven.from {
		r, l = right.fold(proven, inside, outside), outside(left)
	} else {
		l, r = left.fold(proven, inside, outside), right.fold(proven, inside, outside)
	}
	return parent(&l, &r)
}

// hash returns the hash of a subtree.
func (src Source) hash(s span) (Hash, bool) {
	if height := bits.TrailingZeros64(s.size()); s.size() == 1<<height {
		if h, ok := src(Node{height, s.from >> height}); ok || height == 0 {
			return h, ok
		}
	}
	left, right := s.split()
	l, ok := src.hash(left)
	if !ok {
		return l, false
	}
	r, ok := src.hash(right)
	return parent(&l, &r), ok
}

// Leaves returns the source of the tree with these leaves.
func Leaves(leaves []Hash) Source {
	return func(n Node) (Hash, bool) {
		if n.Height > 0 || n.Number >= uint64(len(leaves)) {
			return Hash{}, false
		}
		return leaves[n.Number], true
	}
}

// Prove returns the hashes that lead from the leaves in [from, to) to the root of the tree of size leaves. For one leaf that is
// the audit path of RFC 6962.
func Prove(src Source, from, to, size uint64) (proof []Hash, err error) {
	if from >= to || to > size {
		return nil, errRange
	}
	span{0, size}.fold(span{from, to}, func(span) Hash { return Hash{} }, func(s span) Hash {
		h, ok := src.hash(s)
		if proof = append(proof, h); !ok {
			err = ErrMissing
		}
		return h
	})
	return proof, err
}

// Climb returns the root to which a proof leads from consecutive leaves in a tree of size leaves, and that tree's edge before
// the first of them, which is at position from. Ok is false if the leaves do not fit there, or the proof has the wrong length.
func Climb(leaves []Hash, from, size uint64, proof []Hash) (root Hash, before Edge, ok bool) {
	proven := span{from, from + uint64(len(leaves))}
	if proven.to <= from || proven.to > size {
		return root, before, false
	}
	used := 0
	root = span{0, size}.fold(proven, func(s span) Hash {
		h, _ := Leaves(leaves[s.from-from:]).hash(span{0, s.size()})
		return h
	}, func(s span) (h Hash) {
		if used++; used <= len(proof) {
			h = proof[used-1]
		}
		if s.to <= from {
			before.peaks[bits.TrailingZeros64(s.size())] = h
		}
		return h
	})
	before.Size = from
	return root, before, used == len(proof)
}

// Verify is Climb for a known root.
func Verify(leaves []Hash, from, size uint64, proof []Hash, root Hash) (before Edge, ok bool) {
	reached, before, ok := Climb(leaves, from, size, proof)
	return before, ok && reached == root
}
