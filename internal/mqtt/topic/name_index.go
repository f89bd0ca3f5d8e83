package topic

import (
	"cmp"
	"hash/maphash"
	"iter"
	"slices"
	"sort"
	"strings"
)

// nameIndex finds the next name that fits a clue. It is only a cache: its answers depend on the
// names alone, not on its hashes or on when it was built.
//
// It takes 16 bytes for each name, and 8 more for each column that a clue has needed and that the
// name is in.
//
// In two cases a search still takes a step for each name: if only a ninth or deeper level that does
// not end the filter is rare, and if two levels are common but rarely meet.
type nameIndex struct {
	names   []string // by number; "" if the number is free
	free    []uint32
	columns [columns]*postings // nil until it is needed
	full    int                // the column that also has the names that are too short for it
	weight  int                // of all names
}

// weightOf returns the cost of indexing a name, in bytes. Sorting it takes about as long as reading
// 512 bytes.
func weightOf(name string) int { return len(name) + 512 }

// posting is a name's key in the upper half, and its number in the lower half.
type posting uint64

func newPosting(key, number uint32) posting { return posting(key)<<32 | posting(number) }

func (p posting) key() uint32    { return uint32(p >> 32) }
func (p posting) number() uint32 { return uint32(p) }

// postings are a column. They are sorted by key and then by name, in chunks that are never empty.
type postings struct{ chunks [][]posting }

// keySeed keeps clients from choosing levels with equal keys.
var keySeed = maphash.MakeSeed()

// keyOf returns the key of all names with the given text and length.
func keyOf(column int, text string, length int) uint32 {
	switch column {
	case byLength:
		return uint32(length)
	case byLastLevel:
		return uint32(maphash.String(keySeed, text)) + uint32(length)
	}
	return uint32(maphash.String(keySeed, text))
}

// keyOfName returns a name's key, and whether the name belongs into the column.
func (x *nameIndex) keyOfName(name string, column int) (uint32, bool) {
	length := lengthOf(name)
	if column <= deepest && length <= column {
		return 0, column == x.full // remove must find each name's number somewhere
	}
	return keyOf(column, textOf(name, column), length), true
}

// newNameIndex returns an index with one column.
func newNameIndex(names iter.Seq[string], count, column int) *nameIndex {
	x := &nameIndex{names: make([]string, 0, count), full: column}
	for name := range names {
		x.names = append(x.names, name)
		x.weight += weightOf(name)
	}

	x.build(column)
	return x
}

func (x *nameIndex) build(column int) {
	all := make([]posting, 0, len(x.names))
	for number, name := range x.names {
		if key, belongs := x.keyOfName(name, column); belongs && name != "" {
			all = append(all, newPosting(key, uint32(number)))
		}
	}

	// The first sort is many times faster, and leaves little to do: most numbers are in the order
	// of their names.
	sortByKey(all)
	slices.SortFunc(all, func(a, b posting) int {
		if a.key() != b.key() {
			return cmp.Compare(a, b)
		}
		return strings.Compare(x.names[a.number()], x.names[b.number()])
	})
	x.columns[column] = newPostings(all)
}

// sortByKey is a stable radix sort. Its four passes end in the slice in which they began.
func sortByKey(from []posting) {
	to := make([]posting, len(from))
	for shift := 0; shift < 32; shift += 8 {
		var places [256]int
		for _, p := range from {
			places[byte(p.key()>>shift)]++
		}

		start := 0
		for digit, count := range places {
			places[digit] = start
			start += count
		}

		for _, p := range from {
			digit := byte(p.key() >> shift)
			to[places[digit]] = p
			places[digit]++
		}
		from, to = to, from
	}
}

// find returns a cursor to the first posting that is not less than the key and the name.
func (x *nameIndex) find(in *postings, key uint32, name string) cursor {
	reached := func(p posting) bool { return p.key() > key || p.key() == key && x.names[p.number()] >= name }

	c := sort.Search(len(in.chunks), func(c int) bool { return reached(in.chunks[c][len(in.chunks[c])-1]) })
	if c == len(in.chunks) {
		return cursor{chunk: c}
	}
	chunk := in.chunks[c]
	return cursor{c, sort.Search(len(chunk), func(at int) bool { return reached(chunk[at]) })}
}

// next returns the first name that fits a clue and is not less than the argument from, or "".
func (x *nameIndex) next(c *clue, from string) (first string) {
	if x.columns[c.column] == nil {
		x.build(c.column)
	}
	if c.column != byLength {
		return x.nextWithKey(c, keyOf(c.column, c.text, c.least), from)
	}

	for length := c.least; length <= c.most; length++ {
		name := x.nextWithKey(c, uint32(length), from)
		if first == "" || name != "" && name < first {
			first = name
		}
	}
	return first
}

func (x *nameIndex) nextWithKey(c *clue, key uint32, from string) string {
	in := x.columns[c.column]
	for at := x.find(in, key, from); at.chunk < len(in.chunks); at = (cursor{chunk: at.chunk + 1}) {
		for _, p := range in.chunks[at.chunk][at.at:] {
			if p.key() != key {
				return ""
			}
			if name := x.names[p.number()]; c.fits(name) { // two texts may have one key
				return name
			}
		}
	}
	return ""
}

// add adds a new name.
func (x *nameIndex) add(name string) {
	number := uint32(len(x.names))
	if last := len(x.free) - 1; last >= 0 {
		number = x.free[last]
		x.free = x.free[:last]
		x.names[number] = name
	} else {
		x.names = append(x.names, name)
	}
	x.weight += weightOf(name)

	for in, key := range x.placesOf(name) {
		in.insert(x.find(in, key, name), newPosting(key, number))
	}
}

// remove removes a name that the index has.
func (x *nameIndex) remove(name string) {
	var removed posting
	for in, key := range x.placesOf(name) {
		removed = in.remove(x.find(in, key, name))
	}

	x.names[removed.number()] = ""
	x.free = append(x.free, removed.number())
	x.weight -= weightOf(name)
	if 4*len(x.free) > len(x.names) {
		x.compact()
	}
}

// compact releases the memory of the free numbers. It reads no name, so the removals that have
// freed them pay for it, however long the other names are.
func (x *nameIndex) compact() {
	names := make([]string, 0, len(x.names)-len(x.free))
	renumbered := make([]uint32, len(x.names))
	for number, name := range x.names {
		if name != "" {
			renumbered[number] = uint32(len(names))
			names = append(names, name)
		}
	}
	x.names = names
	x.free = nil

	for column, in := range x.columns {
		if in == nil {
			continue
		}

		all := slices.Concat(in.chunks...)
		for i, p := range all {
			all[i] = newPosting(p.key(), renumbered[p.number()])
		}
		x.columns[column] = newPostings(all)
	}
}

// placesOf returns the existing columns into which a name belongs, with its key in each.
func (x *nameIndex) placesOf(name string) iter.Seq2[*postings, uint32] {
	return func(yield func(*postings, uint32) bool) {
		for column, in := range x.columns {
			if in == nil {
				continue
			}
			if key, belongs := x.keyOfName(name, column); belongs && !yield(in, key) {
				return
			}
		}
	}
}

func newPostings(sorted []posting) *postings {
	in := &postings{}
	for chunk := range slices.Chunk(sorted, maxChunk/2) {
		in.chunks = append(in.chunks, slices.Clone(chunk))
	}
	return in
}

func (in *postings) insert(at cursor, p posting) {
	if len(in.chunks) == 0 {
		in.chunks = [][]posting{nil}
	}
	if at.chunk == len(in.chunks) {
		at = cursor{at.chunk - 1, len(in.chunks[at.chunk-1])}
	}

	chunk := in.chunks[at.chunk]
	if len(chunk) == cap(chunk) {
		chunk = withLittleRoom(chunk)
	}
	chunk = slices.Insert(chunk, at.at, p)

	if half := len(chunk) / 2; len(chunk) >= maxChunk {
		in.chunks = slices.Insert(in.chunks, at.chunk+1, withLittleRoom(chunk[half:]))
		chunk = withLittleRoom(chunk[:half])
	}
	in.chunks[at.chunk] = chunk
}

func (in *postings) remove(at cursor) posting {
	chunk := in.chunks[at.chunk]
	removed := chunk[at.at]
	chunk = slices.Delete(chunk, at.at, at.at+1)

	switch {
	case len(chunk) == 0:
		in.chunks = slices.Delete(in.chunks, at.chunk, at.chunk+1)
	case cap(chunk) > len(chunk)+len(chunk)/4+1:
		in.chunks[at.chunk] = withLittleRoom(chunk)
	default:
		in.chunks[at.chunk] = chunk
	}
	return removed
}

// withLittleRoom returns a copy with room for an eighth more. Append would double the memory.
func withLittleRoom(chunk []posting) []posting {
	return append(make([]posting, 0, len(chunk)+len(chunk)/8+1), chunk...)
}
