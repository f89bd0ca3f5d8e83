package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"time"

	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// stride is the number of entries between two stored edges of the Merkle tree. An edge holds the
// hashes along the right side of the tree. Any hash of the tree can be computed from one edge and
// the entries after it, so no other hash is stored.
const stride = 256

// A segment's data begins with one of these markers. Length-prefixed frames follow: an edge, a run
// of entries (see stride), an edge, etc.
const (
	magicPlain = "FoxMQhis\x01\x00" // the entries are from before the stream had a Merkle tree; the edges are empty
	magicTree  = "FoxMQhis\x01\x01"
)

// frameHead is the size of the length that precedes a frame.
const frameHead = 4

var errMalformed = errors.New("malformed segment")

// segment holds the entries of consecutive indexes. Its data is append-only, so a copy of the
// struct is a consistent snapshot.
type segment struct {
	first, last uint64

	// Consensus times: all entries of earlier segments are at or before after, and until is that of
	// this one's last. Compare them only with the help of Store.Corrections.
	after, until int64

	data []byte // nil: the data is only in the file
	size int64  // bytes on the disk
	file string // name of the file that holds the data, or the part that was written so far; "" if there is none

	// These fields describe the gap (the missing indexes) before the segment, if there is one.
	firstFailure, retry time.Time // when fetching the gap's last entries first failed, and when to try again
	unavailable         bool      // no member has those entries, so readers do not wait for them
	stuck               bool      // at the last attempt all members answered, and none could supply them
}

func newSegment(first uint64, after int64, inTree bool, edge *merkle.Edge) *segment {
	g := &segment{first: first, last: first - 1, after: after, data: []byte(magicPlain)}
	if inTree {
		g.data = []byte(magicTree)
	}
	g.frame(edge.Append)
	return g
}

func (g *segment) empty() bool  { return g.last < g.first }
func (g *segment) inTree() bool { return bytes.HasPrefix(g.data, []byte(magicTree)) }

// frame appends the output of the function encode, preceded by its length.
func (g *segment) frame(encode func([]byte) []byte) {
	start := len(g.data)
	g.data = append(g.data, 0, 0, 0, 0) // room for the length
	g.data = encode(g.data)
	binary.BigEndian.PutUint32(g.data[start:], uint32(len(g.data)-start-frameHead))
}

// add appends the next entry. The function edge must return the tree's edge after that entry.
func (g *segment) add(e *leaf.Entry, edge func() merkle.Edge) {
	g.frame(e.Append)
	g.last++
	g.until = e.Time

	if (g.last+1-g.first)%stride == 0 {
		g.frame(new(edge()).Append)
	}
	g.size = onDisk(int64(len(g.data)) + checksumSize)
}

// scanner reads the frames of a segment. After an error it reads nothing.
type scanner struct {
	segment
	index  uint64 // stream index of the next entry
	offset int
	edge   []byte // the last edge that was read
	err    error
}

// seek returns a scanner that reads the given index next. The index may be at most last + 1.
func (g *segment) seek(index uint64) *scanner {
	sc := &scanner{segment: *g, index: g.first, offset: len(magicTree)}
	if !g.inTree() && !bytes.HasPrefix(g.data, []byte(magicPlain)) {
		sc.err = errMalformed
	}

	sc.edge = sc.nextFrame()
	for sc.index < index && sc.err == nil {
		sc.skip()
	}
	return sc
}

func (sc *scanner) nextFrame() []byte {
	if sc.err != nil {
		return nil
	}

	rest := sc.data[sc.offset:]
	if len(rest) < frameHead || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-frameHead) {
		sc.err = errMalformed
		return nil
	}

	end := frameHead + int(binary.BigEndian.Uint32(rest))
	sc.offset += end
	return rest[frameHead:end:end]
}

// skip returns the next entry without decoding it.
func (sc *scanner) skip() []byte {
	frame := sc.nextFrame()
	sc.index++
	if (sc.index-sc.first)%stride == 0 {
		sc.edge = sc.nextFrame()
	}
	return frame
}

// next decodes the next entry, and reports whether there was one. Its payloads are part of the
// segment's data.
func (sc *scanner) next(e *leaf.Entry) bool {
	if sc.index > sc.last {
		return false
	}

	frame := sc.skip()
	if sc.err == nil {
		_, sc.err = e.Decode(frame)
	}
	return sc.err == nil
}

// tree returns the Merkle tree's edge before an index, which may be at most last + 1. If the
// function seen is not nil, it is called with each hash that is computed.
func (g *segment) tree(index uint64, seen func(merkle.Node, merkle.Hash)) (edge merkle.Edge, err error) {
	c := g.seek(g.first + (max(index-g.first, 1)-1)/stride*stride)
	if c.err == nil {
		_, c.err = edge.Decode(c.edge)
	}
	if g.inTree() {
		c.extend(&edge, index, seen)
	}
	return edge, c.err
}

// extend reads entries and adds their leaves to the edge. It stops before the given index.
func (sc *scanner) extend(edge *merkle.Edge, index uint64, seen func(merkle.Node, merkle.Hash)) {
	var hasher leaf.Hasher
	for sc.index < index && sc.err == nil {
		leaf, err := hasher.LeafOfEncoded(sc.skip())
		sc.err = cmp.Or(sc.err, err)
		if seen != nil {
			seen(merkle.Node{Number: edge.Size}, leaf)
		}
		edge.Add(leaf, seen)
	}
}

// rebuild returns a new segment with a range of the entries. It calls the function edit for each
// entry first. All edges except the first are recomputed.
func (g *segment) rebuild(r Range, edit func(index uint64, e *leaf.Entry)) (*segment, error) {
	edge, err := g.tree(r.First, nil)
	if err != nil {
		return nil, err
	}

	made := newSegment(r.First, g.after, g.inTree(), &edge)
	c := g.seek(r.First)
	var e leaf.Entry
	var hasher leaf.Hasher
	for c.index <= r.Last && c.next(&e) {
		edit(c.index-1, &e)
		if g.inTree() {
			edge.Add(hasher.Leaf(&e), nil)
		}
		made.add(&e, func() merkle.Edge { return edge })
	}
	return made, c.err
}

// dateByFirst sets g.after to just before the first entry's time. It is used when the previous
// segment is not known.
func (g *segment) dateByFirst() {
	var first leaf.Entry
	g.seek(g.first).next(&first)
	g.after = first.Time - 1
}

func unchanged(uint64, *leaf.Entry) {}

// leadsTo reports whether the tree has the given edge after the segment's last entry.
func (g *segment) leadsTo(want merkle.Edge) bool {
	edge, err := g.tree(g.last+1, nil)
	return err == nil && edge == want
}
