package merkle

import (
	"errors"
	"math/bits"
	"slices"
)

// Source returns the hash of a node, or false if the hash is not stored. Prove computes a missing
// inner node from the node's children.
type Source func(Node) (Hash, bool)

// ErrMissing is returned by Prove if the source lacks a leaf and all nodes above it.
var ErrMissing = errors.New("a hash for the proof is missing")

// span is the leaves in [from, to).
type span struct{ from, to uint64 }

func (s span) size() uint64 { return s.to - s.from }

// split returns the children of a subtree with several leaves. The left one is full.
func (s span) split() (left, right span) {
	middle := s.from + 1<<(bits.Len64(s.size()-1)-1)
	return span{s.from, middle}, span{middle, s.to}
}

// siblings returns the siblings of the subtrees on the path from a leaf to the root, the
// lowest first.
func siblings(position, size uint64) (all []span) {
	for s := (span{0, size}); s.size() > 1; {
		if left, right := s.split(); position < left.to {
			s, all = left, append(all, right)
		} else {
			s, all = right, append(all, left)
		}
	}
	slices.Reverse(all)
	return all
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

// Leaves returns a Source that has the given leaves and no inner nodes.
func Leaves(leaves []Hash) Source {
	return func(n Node) (Hash, bool) {
		if n.Height > 0 || n.Number >= uint64(len(leaves)) {
			return Hash{}, false
		}
		return leaves[n.Number], true
	}
}

// Prove returns the audit path (inclusion proof) of the leaf at a position, in the tree with the
// given number of leaves.
func Prove(src Source, position, size uint64) (path []Hash, err error) {
	if position >= size {
		return nil, errors.New("the leaf is not in the tree")
	}
	for _, s := range siblings(position, size) {
		h, ok := src.hash(s)
		if !ok {
			return nil, ErrMissing
		}
		path = append(path, h)
	}
	return path, nil
}

// RootFromPath computes the root from a leaf and its audit path. It fails if the position is not in
// the tree, or the path has the wrong length.
func RootFromPath(leaf Hash, position, size uint64, path []Hash) (root Hash, ok bool) {
	beside := siblings(position, size)
	if position >= size || len(path) != len(beside) {
		return root, false
	}
	root = leaf
	for i, s := range beside {
		if s.from < position {
			root = parent(&path[i], &root)
		} else {
			root = parent(&root, &path[i])
		}
	}
	return root, true
}
