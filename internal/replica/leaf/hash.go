package leaf

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/util/merkle"
)

// Hasher hashes entries. It reuses a buffer, so it does not allocate. The zero value is ready
// for use.
//
// A Hasher must be used by one goroutine at a time.
type Hasher struct {
	buffer  []byte
	decoded [1]Item
}

// Leaf returns the entry's hash, which is its leaf in the stream's Merkle tree.
func (h *Hasher) Leaf(e *Entry) merkle.Hash { return sha256.Sum256(h.leafData(e)) }

// leafData returns the bytes that Leaf hashes; they are valid until the next call. A single item is
// included directly, which saves a hash for nearly every message. Several items form their own
// Merkle tree, so that the proof for one item is short and hides the others.
func (h *Hasher) leafData(e *Entry) []byte {
	if len(e.Items) > 1 {
		var items merkle.Edge
		for i := range e.Items {
			items.Add(h.Item(&e.Items[i]), nil)
		}
		return h.leafDataOver(e, items.Size, items.Root())
	}

	h.begin(e, uint64(len(e.Items)))
	if len(e.Items) == 1 {
		h.add(&e.Items[0])
	}
	return h.buffer
}

// LeafOfEncoded returns the leaf of an encoded entry that is not trusted yet. It decodes one item
// at a time, since an item may take fifty times as much memory as its encoding.
func (h *Hasher) LeafOfEncoded(b []byte) (merkle.Hash, error) {
	d := newDecoder(b)
	e := Entry{}
	it := &h.decoded[0]

	count := d.stamp(&e, math.MaxUint32)
	if count == 1 {
		d.item(it)
		e.Items = h.decoded[:]
	}
	if count <= 1 {
		return h.Leaf(&e), d.Err
	}

	var items merkle.Edge
	for items.Size < count && d.Err == nil {
		d.item(it)
		items.Add(h.Item(it), nil)
	}
	return h.LeafOver(&e, count, items.Root()), d.Err
}

// LeafOver returns the leaf of an entry with several items, given their count and the root of their
// tree. It ignores e.Items.
func (h *Hasher) LeafOver(e *Entry, count uint64, root merkle.Hash) merkle.Hash {
	return sha256.Sum256(h.leafDataOver(e, count, root))
}

func (h *Hasher) leafDataOver(e *Entry, count uint64, root merkle.Hash) []byte {
	h.begin(e, count)
	h.buffer = append(h.buffer, root[:]...)
	return h.buffer
}

// Item returns an item's leaf in the tree of its entry's items.
func (h *Hasher) Item(it *Item) merkle.Hash {
	h.buffer = append(h.buffer[:0], merkle.LeafPrefix)
	h.add(it)
	return sha256.Sum256(h.buffer)
}

func (h *Hasher) begin(e *Entry, count uint64) {
	h.buffer = append(h.buffer[:0], merkle.LeafPrefix)
	h.buffer = e.appendStamp(h.buffer, count)
}

func (h *Hasher) add(it *Item) {
	h.buffer = it.appendEnvelope(h.buffer)
	if it.Kind == Message {
		content := h.content(it)
		h.buffer = append(h.buffer, content[:]...)
	}
}

// Erase replaces a message's salt, properties and payload by their hash, without allocating.
func (h *Hasher) Erase(it *Item) {
	if it.Kind == Message {
		it.Content = h.content(it)
		it.Erased = true
		it.Salt = Salt{}
		it.Properties = nil
		it.Payload = nil
	}
}

// copied is the message size in bytes up to which copying the message and hashing it in one call is
// faster than hashing it in parts.
const copied = 1024

// short reports whether the item is a message that is not erased, and is short enough to be copied
// for hashing.
func (it *Item) short() bool {
	return it.Kind == Message && !it.Erased && len(it.Properties)+len(it.Payload) <= copied
}

// appendContentHead appends the bytes that are hashed before a message's properties and payload:
// the salt and the properties' length.
func (it *Item) appendContentHead(dst []byte) []byte {
	dst = append(dst, it.Salt[:]...)
	return binary.AppendUvarint(dst, uint64(len(it.Properties)))
}

// content returns the hash of the part of a message that can be erased. It preserves the bytes that
// are already in h.buffer.
func (h *Hasher) content(it *Item) (sum merkle.Hash) {
	if it.Erased {
		return it.Content
	}

	kept := len(h.buffer)
	b := it.appendContentHead(h.buffer)
	if it.short() {
		b = append(b, it.Properties...)
		b = append(b, it.Payload...)
		sum = sha256.Sum256(b[kept:])
	} else {
		s := sha256.New()
		s.Write(b[kept:])
		s.Write(it.Properties)
		s.Write(it.Payload)
		s.Sum(sum[:0])
	}

	h.buffer = b[:kept]
	return sum
}

// Digest returns the hash on which members vote. It combines the head of the stream's Merkle tree
// with the digest of the rest of the replicated state.
func (h Head) Digest(state merkle.Hash) merkle.Hash {
	b := []byte("foxmq stream 1\n")
	b = h.Append(b)
	b = append(b, state[:]...)
	return sha256.Sum256(b)
}

// batchEntries is how many entries are hashed together. Their bytes should fit into the processor's
// L1 cache.
const batchEntries = 64

// Tree builds the stream's Merkle tree. It hashes entries in batches, which is twice as fast as
// Hasher.Leaf and merkle.Edge.Add. The zero value is the empty tree.
//
// A Tree must be used by one goroutine at a time.
type Tree struct {
	edge     merkle.Edge  // the tree without the current batch; see the method Edge
	leaves   merkle.Batch // the hash input of each entry in the batch
	contents merkle.Batch // the hash input of each short message in the batch
	holes    []int        // the offsets in leaves where the hashes of those messages go
	sums     []merkle.Hash
	hasher   Hasher
}

// Add adds an entry's leaf. It keeps no reference to the entry.
func (t *Tree) Add(e *Entry) {
	if len(e.Items) == 1 && e.Items[0].short() {
		it := &e.Items[0]
		content := it.appendContentHead(t.contents.Buffer)
		content = append(content, it.Properties...)
		t.contents.Buffer = append(content, it.Payload...)
		t.contents.End()

		// The leaf ends with a hole, which Edge fills with the hash of the content.
		b := append(t.leaves.Buffer, merkle.LeafPrefix)
		b = e.appendStamp(b, 1)
		b = it.appendEnvelope(b)
		t.holes = append(t.holes, len(b))
		t.leaves.Buffer = append(b, make([]byte, len(merkle.Hash{}))...)
	} else {
		t.leaves.Buffer = append(t.leaves.Buffer, t.hasher.leafData(e)...)
	}
	t.leaves.End()

	if t.leaves.Len() == batchEntries || len(t.leaves.Buffer) > batchEntries*copied {
		t.Edge()
	}
}

// Edge hashes the current batch and returns the tree's right edge: the hashes that are needed to
// add leaves and to compute the root. The caller may overwrite the edge.
func (t *Tree) Edge() *merkle.Edge {
	t.sums = t.contents.Sum(t.sums)
	for i, at := range t.holes {
		*(*merkle.Hash)(t.leaves.Buffer[at:]) = t.sums[i]
	}
	t.holes = t.holes[:0]

	t.sums = t.leaves.Sum(t.sums)
	t.edge.AddAll(t.sums, &t.leaves)
	return &t.edge
}
