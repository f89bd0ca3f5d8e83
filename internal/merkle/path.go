package merkle

import "math/bits"

// Past returns the leaf at a position, and the tree's edge before that leaf was added. Positions count from 0.
type Past func(position uint64) (before Edge, leaf Hash, err error)

// Path returns the audit path of the leaf at a position below e.Size: the siblings on its way to the root, the lowest first. It
// calls past for that leaf, and for at most one later leaf for each height.
func (e *Edge) Path(position uint64, past Past) (path []Hash, err error) {
	left, _, err := past(position)
	if err != nil {
		return nil, err
	}
	for height := range bits.Len64(e.Size - 1) {
		start := sibling(position, height)
		switch end := start + 1<<height; {
		case start < position:
			path = append(path, left.peaks[height])
		case end <= e.Size:
			before, leaf, err := past(end - 1)
			if err != nil {
				return nil, err
			}
			path = append(path, before.join(leaf, 0, height))
		case start < e.Size:
			path = append(path, e.tail(height))
		}
	}
	return path, nil
}

// sibling returns the first position of the subtree of that height beside the one that holds position.
func sibling(position uint64, height int) uint64 { return (position>>height ^ 1) << height }

// Climb returns the root to which an audit path leads from the leaf at a position in a tree of size leaves. Ok is false if there
// is no such position, or the path is too short or too long for it.
func Climb(leaf Hash, position, size uint64, path []Hash) (root Hash, ok bool) {
	root = leaf
	for height := range bits.Len64(size - 1) {
		switch start := sibling(position, height); {
		case start >= size:
		case len(path) == 0:
			return Hash{}, false
		case start < position:
			root, path = parent(&path[0], &root), path[1:]
		default:
			root, path = parent(&root, &path[0]), path[1:]
		}
	}
	return root, position < size && len(path) == 0
}

// EdgeOf returns the edge of the tree with these leaves.
func EdgeOf(leaves []Hash) (e Edge) {
	for _, leaf := range leaves {
		e.Add(leaf)
	}
	return e
}

// PathIn returns the audit path of one of the leaves in their tree.
func PathIn(leaves []Hash, position int) []Hash {
	var before Edge
	all := EdgeOf(leaves)
	path, _ := all.Path(uint64(position), func(at uint64) (Edge, Hash, error) {
		for before.Size < at { // Path asks for ascending positions
			before.Add(leaves[before.Size])
		}
		return before, leaves[at], nil
	})
	return path
}
