package topic

import (
	"iter"
	"slices"
	"strings"
)

// Names is a sorted map from topic names to values. Its zero value is empty and ready.
//
// The names are stored in sorted chunks, so that an insertion or deletion moves little memory.
type Names[V any] struct {
	chunks [][]named[V] // sorted; no chunk is empty
	size   int
	cache  searchCache
}

type named[V any] struct {
	name  string
	value V
}

// maxChunk is the length at which a chunk is split.
const maxChunk = 512

// Len returns the number of names.
func (n *Names[V]) Len() int { return n.size }

// cursor points to the name at chunks[chunk][at]. It is past the end if chunk is len(chunks).
type cursor struct{ chunk, at int }

// find returns a cursor to the first name that is not less than the given one, and whether they
// are equal.
func (n *Names[V]) find(name string) (cursor, bool) {
	c, _ := slices.BinarySearchFunc(n.chunks, name, func(chunk []named[V], name string) int {
		return strings.Compare(chunk[len(chunk)-1].name, name)
	})
	if c == len(n.chunks) {
		return cursor{chunk: c}, false
	}

	at, found := slices.BinarySearchFunc(n.chunks[c], name, func(e named[V], name string) int {
		return strings.Compare(e.name, name)
	})
	return cursor{c, at}, found
}

// Get returns the value of a name, and whether it exists.
func (n *Names[V]) Get(name string) (V, bool) {
	p, found := n.find(name)
	if !found {
		var none V
		return none, false
	}
	return n.chunks[p.chunk][p.at].value, true
}

// From returns the value of the first name that is not less than the given one, if there is one.
func (n *Names[V]) From(name string) (value V, ok bool) {
	p, _ := n.find(name)
	if e := n.entry(&p); e != nil {
		return e.value, true
	}
	return value, false
}

// Below returns the number of names that begin with the given name and a slash.
func (n *Names[V]) Below(name string) int {
	from, _ := n.find(name + "/")
	to, _ := n.find(name + afterSlash)

	count := to.at - from.at
	for _, chunk := range n.chunks[from.chunk:to.chunk] {
		count += len(chunk)
	}
	return count
}

// Set sets the value of a name, and reports whether the name is new.
func (n *Names[V]) Set(name string, value V) bool {
	p, found := n.find(name)
	if found {
		n.chunks[p.chunk][p.at].value = value
		return false
	}

	n.size++
	n.cache.update((*nameIndex).add, name)
	if len(n.chunks) == 0 {
		n.chunks = [][]named[V]{nil}
	}
	if p.chunk == len(n.chunks) { // the greatest name goes to the end of the last chunk
		p = cursor{p.chunk - 1, len(n.chunks[p.chunk-1])}
	}

	chunk := slices.Insert(n.chunks[p.chunk], p.at, named[V]{name, value})
	n.chunks[p.chunk] = chunk
	if len(chunk) >= maxChunk {
		half := len(chunk) / 2
		n.chunks = slices.Insert(n.chunks, p.chunk+1, slices.Clone(chunk[half:]))
		n.chunks[p.chunk] = slices.Delete(chunk, half, len(chunk))
	}
	return true
}

// Delete removes a name, and reports whether it existed.
func (n *Names[V]) Delete(name string) bool {
	p, found := n.find(name)
	if !found {
		return false
	}

	n.size--
	n.cache.update((*nameIndex).remove, name)
	n.chunks[p.chunk] = slices.Delete(n.chunks[p.chunk], p.at, p.at+1)
	n.merge(p.chunk)
	return true
}

// merge joins a chunk with the next one if both are short, and removes it if it is empty.
func (n *Names[V]) merge(c int) {
	chunk := n.chunks[c]
	switch {
	case len(chunk) == 0:
		n.chunks = slices.Delete(n.chunks, c, c+1)
	case c+1 < len(n.chunks) && len(chunk)+len(n.chunks[c+1]) <= maxChunk/4:
		n.chunks[c] = append(slices.Clone(chunk), n.chunks[c+1]...)
		n.chunks = slices.Delete(n.chunks, c+1, c+2)
	}
}

// All returns all names and values in order. n must not be changed meanwhile.
func (n *Names[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for _, chunk := range n.chunks {
			for _, e := range chunk {
				if !yield(e.name, e.value) {
					return
				}
			}
		}
	}
}

// entry returns the entry at p, or nil past the end. It moves p to the next chunk if necessary.
func (n *Names[V]) entry(p *cursor) *named[V] {
	if p.chunk < len(n.chunks) && p.at == len(n.chunks[p.chunk]) {
		p.chunk++
		p.at = 0
	}
	if p.chunk == len(n.chunks) {
		return nil
	}
	return &n.chunks[p.chunk][p.at]
}
