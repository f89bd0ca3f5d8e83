package inspect

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// key is the sort key of a row. It also identifies the row when the row is read later.
type key struct {
	number uint64
	text   string // must not contain a zero byte, which encodeKeys uses as a separator
	client string
}

func (k key) compare(other key) int {
	if k.number != other.number {
		return cmp.Compare(k.number, other.number)
	}
	if order := strings.Compare(k.text, other.text); order != 0 {
		return order
	}
	return strings.Compare(k.client, other.client)
}

// maxKey is how many bytes of a key are sent to other nodes. Rows whose keys are equal in these
// bytes are sorted by node.
const maxKey = 120

// encodeKeys encodes keys as byte strings that sort in the same order. Each is preceded by
// its length.
func encodeKeys(keys []key) (all []byte) {
	for _, k := range keys {
		start := len(all)
		all = binary.BigEndian.AppendUint64(append(all, 0), k.number)
		all = append(append(all, k.text[:min(len(k.text), maxKey)]...), 0)
		all = append(all, k.client[:min(len(k.client), maxKey)]...)
		all = all[:min(len(all), start+1+maxKey)]
		all[start] = byte(len(all) - start - 1)
	}
	return all
}

// mergeKeys merges sorted lists of encoded keys, and consumes them. For each of the first n keys it
// returns the index of the key's list.
func mergeKeys(lists [][]byte, n, direction int) (from []int) {
	head := func(list []byte) []byte { return list[1:min(len(list), 1+int(list[0]))] }
	for len(from) < n {
		best := -1
		for i, list := range lists {
			if len(list) > 0 && (best < 0 || direction*bytes.Compare(head(list), head(lists[best])) < 0) {
				best = i
			}
		}
		if best < 0 {
			break
		}
		lists[best] = lists[best][1+len(head(lists[best])):]
		from = append(from, best)
	}
	return from
}

// top collects the n keys that sort first, out of many.
type top struct {
	n, direction int
	count        int
	keys         []key
	trimmed      bool // keys[:n] is sorted, so a key that sorts after keys[n-1] can be skipped
}

func (t *top) add(k key) {
	t.count++
	if !t.trimmed || t.direction*k.compare(t.keys[t.n-1]) < 0 {
		t.keys = append(t.keys, k)
	}
}

// trim drops all but the first n keys, once there are more than twice as many.
func (t *top) trim() {
	if len(t.keys) > 2*t.n {
		t.keys, t.trimmed = t.sorted(), true
	}
}

func (t *top) sorted() []key {
	packTexts(t.keys)
	slices.SortFunc(t.keys, func(a, b key) int { return t.direction * a.compare(b) })
	return t.keys[:min(len(t.keys), t.n)]
}

// packTexts copies the strings of the keys into one block of memory. Scattered over the heap, they
// would cause many cache misses during sorting.
func packTexts(keys []key) {
	var all strings.Builder
	all.Grow(32 * len(keys))
	for i := range keys {
		if k, start := &keys[i], all.Len(); len(k.text)+len(k.client) <= maxKey {
			all.WriteString(k.text)
			all.WriteString(k.client)
			both := all.String()[start:]
			k.text, k.client = both[:len(k.text)], both[len(k.text):]
		}
	}
}
