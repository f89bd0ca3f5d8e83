package topic

import (
	"slices"
	"strings"
)

// A filter with at most branchLevels levels and plusLevels wildcards + is always stored in
// the Trie's radix tree. However many such filters there are, matching a name visits at most
// 3,213 nodes: one for each way to put up to plusLevels wildcards into a prefix of up to
// branchLevels levels.
const (
	branchLevels = 16
	plusLevels   = 3
)

// branches reports whether a filter is outside the limits above. Very many such filters could all
// match one name, each on its own path through the tree, which would make matching slow.
func branches(filter string) bool {
	plus := strings.Count(filter, "+") // each + is a whole level
	return plus > plusLevels || plus > 0 && strings.Count(filter, "/") >= branchLevels
}

// branching holds the filters that are kept out of the tree because it already has too many
// arrangements of + wildcards (maxShapes).
//
// A depth is a position in a topic: first level, second level, and so on. For each depth, and each
// text that a filter has there, a bitmap lists the filters with that text. So one level of a name
// is compared with 64 filters at a time. (Lakshman and Stiliadis classify packets in this way:
// "High-speed policy-based packet forwarding using efficient multi-dimensional range matching",
// SIGCOMM 1998.)
//
// Its zero value is empty and ready.
type branching[K comparable, V any] struct {
	numbers map[string]int      // the number of each filter
	filters []subscribers[K, V] // subscribers by filter number; empty: the number is free
	free    []int
	columns []column

	left, found bitset // used by match: the filters that may still match, and those that do
	keep        []int  // scratch space of narrow
}

// column groups the filters by what they have at one depth. A filter is in exactly one set of each
// column up to the one where it ends.
type column struct {
	exact map[string]*numberSet // for each literal level, the filters that have it here
	plus  bitset                // filters with + here
	all   bitset                // filters with # here
	end   bitset                // filters whose last level is at the previous depth
}

func (b *branching[K, V]) has(filter string) bool {
	_, known := b.numbers[filter]
	return known
}

func (b *branching[K, V]) set(filter string, key K, value V) bool {
	number, known := b.numbers[filter]
	if !known {
		number = b.number()
		filter = strings.Clone(filter)
		if b.numbers == nil {
			b.numbers = map[string]int{}
		}
		b.numbers[filter] = number
		b.each(filter, func(c *column, level string) { c.add(level, number) }, func(c *column) { c.end.add(number) })
	}
	return b.filters[number].set(key, value)
}

// number returns an unused number.
func (b *branching[K, V]) number() int {
	if last := len(b.free) - 1; last >= 0 {
		number := b.free[last]
		b.free = b.free[:last]
		return number
	}
	b.filters = append(b.filters, subscribers[K, V]{})
	return len(b.filters) - 1
}

// remove removes a key from a filter that b has.
func (b *branching[K, V]) remove(filter string, key K) bool {
	number := b.numbers[filter]
	if !b.filters[number].remove(key) {
		return false
	}
	if b.filters[number].len() > 0 {
		return true
	}

	b.each(filter, func(c *column, level string) { c.remove(level, number) }, func(c *column) { c.end.remove(number) })
	delete(b.numbers, filter)
	if len(b.numbers) == 0 {
		*b = branching[K, V]{}
		return true
	}
	b.free = append(b.free, number)
	return true
}

// each calls its first callback (at) for each level of a filter, with the column of that depth.
// Unless the filter ends with #, it then calls the second (ends) with the next column.
func (b *branching[K, V]) each(filter string, at func(*column, string), ends func(*column)) {
	i := 0
	for level := range strings.SplitSeq(filter, "/") {
		at(b.column(i), level)
		i++
	}
	if !strings.HasSuffix(filter, "#") {
		ends(b.column(i))
	}
}

// column returns the column of a depth, and creates it if it is the next one.
func (b *branching[K, V]) column(i int) *column {
	if i == len(b.columns) {
		b.columns = append(b.columns, column{})
	}
	return &b.columns[i]
}

func (c *column) add(level string, number int) {
	switch level {
	case "+":
		c.plus.add(number)
	case "#":
		c.all.add(number)
	default:
		m := c.exact[level]
		if m == nil {
			if c.exact == nil {
				c.exact = map[string]*numberSet{}
			}
			m = &numberSet{}
			c.exact[strings.Clone(level)] = m // a substring would keep the whole filter in memory
		}
		m.add(number)
	}
}

func (c *column) remove(level string, number int) {
	switch level {
	case "+":
		c.plus.remove(number)
	case "#":
		c.all.remove(number)
	default:
		m := c.exact[level]
		m.remove(number)
		if m.size == 0 {
			delete(c.exact, level)
		}
	}
}

// match calls f with the subscribers of each filter that matches a name, in the order of the
// filters' numbers.
func (b *branching[K, V]) match(name string, f func(K, V)) {
	if len(b.numbers) == 0 {
		return
	}

	b.start(name)
	rest, more := name, true
	for i := range b.columns {
		c := &b.columns[i]
		b.found.include(b.left, c.all)
		if !more {
			b.found.include(b.left, c.end)
			break
		}

		var level string
		level, rest, more = strings.Cut(rest, "/")
		b.narrow(c, level)
		if len(b.left) == 0 {
			break
		}
	}

	b.found.each(func(number int) { b.filters[number].each(f) })
}

// start sets b.left to the filters that may match the name, given their first level, and
// clears b.found.
func (b *branching[K, V]) start(name string) {
	words := (len(b.filters) + 63) / 64
	b.left = slices.Grow(b.left[:0], words)[:words]
	b.found = slices.Grow(b.found[:0], words)[:words]
	for i := range b.left {
		b.left[i] = ^uint64(0)
	}
	clear(b.found)

	if hidden(name) {
		b.left.exclude(b.columns[0].plus)
		b.left.exclude(b.columns[0].all)
	}
}

// narrow removes from b.left the filters that do not match the given level in this column. The
// result is empty or ends with a non-zero word.
func (b *branching[K, V]) narrow(c *column, level string) {
	m := c.exact[level]
	switch {
	case m == nil:
		b.left = b.left.intersect(c.plus, nil)
		return
	case m.many != nil:
		b.left = b.left.intersect(c.plus, m.many)
		return
	}

	// The filters with this level are in a list. Note those that are left, and add them again after
	// the intersection.
	keep := b.keep[:0]
	for _, number := range m.few {
		if b.left.has(number) {
			keep = append(keep, number)
		}
	}

	room := b.left
	left := room.intersect(c.plus, nil)
	for _, number := range keep {
		if word := number / 64; word >= len(left) {
			clear(room[len(left) : word+1])
			left = room[:word+1]
		}
		left.add(number)
	}
	b.left = left
	b.keep = keep
}

// A shape records which levels of a filter are +: a leading 1 bit, then one bit for each level. So
// s>>1 is the shape of the filter without its last level. Of all filter prefixes with the same
// shape, only one can match a given name. So matching a name visits at most as many nodes of the
// tree as there are shapes.
type shape uint64

// maxShapes limits the shapes in the tree. It is enough for all filters of up to 11 levels, or for
// hundreds of shapes of longer filters.
const maxShapes = 4096

// shapeOf returns the shape of a filter, or 0 if it has more than 63 levels.
func shapeOf(filter string) shape {
	s := shape(1)
	for level := range strings.SplitSeq(strings.TrimSuffix(filter, anyBelow), "/") {
		if s>>63 == 1 {
			return 0
		}
		s <<= 1
		if level == "+" {
			s++
		}
	}
	return s
}

// shapes holds the shapes of the tree's filters with many wildcards, and the shapes of their
// prefixes. The value is a reference count: the subscriptions with that shape, plus the shapes that
// extend it by one level.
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
		(*all)[s]++
		if (*all)[s] > 1 {
			return
		}
	}
}

func (all shapes) remove(s shape) {
	for ; s > 1; s >>= 1 {
		all[s]--
		if all[s] > 0 {
			return
		}
		delete(all, s)
	}
}
