package leaf

import (
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// batchEntries is how many entries are hashed together. Their bytes should fit into the processor's L1 cache.
const batchEntries = 64

// Tree grows the stream's tree. It hashes entries in batches, which is twice as fast as Hasher.Leaf and merkle.Edge.Add. The zero value
// is the empty tree.
//
// Concurrency: for one goroutine.
type Tree struct {
	edge     merkle.Edge  // without the batch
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
		t.contents.Buffer = append(append(it.appendContentHead(t.contents.Buffer), it.Properties...), it.Payload...)
		t.contents.End()
		b := it.appendEnvelope(e.appendStamp(append(t.leaves.Buffer, merkle.LeafPrefix), 1))
		t.holes, t.leaves.Buffer = append(t.holes, len(b)), append(b, make([]byte, len(merkle.Hash{}))...)
	} else {
		t.leaves.Buffer = append(t.leaves.Buffer, t.hasher.leafData(e)...)
	}
	if t.leaves.End(); t.leaves.Len() == batchEntries || len(t.leaves.Buffer) > batchEntries*copied {
		t.Edge()
	}
}

// Edge hashes the current batch and returns the tree's right edge. The caller may overwrite the edge.
func (t *Tree) Edge() *merkle.Edge {
	t.sums = t.contents.Sum(t.sums)
	for i, at := range t.holes {
		*(*merkle.Hash)(t.leaves.Buffer[at:]) = t.sums[i]
	}
	t.sums, t.holes = t.leaves.Sum(t.sums), t.holes[:0]
	t.edge.AddAll(t.sums, &t.leaves)
	return &t.edge
}
