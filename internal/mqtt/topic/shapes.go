package topic

import "strings"

// A shape says which levels of a filter are +: a leading 1, then one bit for each level. So s>>1 is the shape of the filter without
// its last level. Of all filter prefixes with the same shape, only one can match a given name. So matching a name visits at most as
// many nodes of the tree as there are shapes.
type shape uint64

// maxShapes is enough for all filters of up to 11 levels, or for hundreds of patterns of longer ones.
const maxShapes = 4096

// shapeOf returns the shape of a filter, or 0 if it has more than 63 levels.
func shapeOf(filter string) shape {
	s := shape(1)
	for level := range strings.SplitSeq(strings.TrimSuffix(filter, anyBelow), "/") {
		if s>>63 == 1 {
			return 0
		}
		if s <<= 1; level == "+" {
			s++
		}
	}
	return s
}

// shapes holds the shapes of the tree's filters with many wildcards, and the shapes of their prefixes. The value is a reference
// count: the subscriptions with that shape, plus the shapes that extend it by one level.
type shapes map[shape]int

// admits reports whether there is room for a shape.
func (all shapes) admits(s shape) bool {
	size := len(all)
	for ; s > 1 && all[s] == 0; s >>= 1 {
		size++
	}
	return s != 0 && size <= maxShapes
}

func (all *shapes) add(s shape) {
	if *all == nil {
		*all = shapes{}
	}
	for ; s > 1; s >>= 1 {
		if (*all)[s]++; (*all)[s] > 1 {
			return
		}
	}
}

func (all shapes) remove(s shape) {
	for ; s > 1; s >>= 1 {
		if all[s]--; all[s] > 0 {
			return
		}
		delete(all, s)
	}
}
