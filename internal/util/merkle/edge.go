// Package merkle implements the append-only Merkle tree of RFC 6962, section 2.1, with SHA-256. An
// [Edge] adds leaves and computes the root, [Prove] and [RootFromPath] make and check inclusion
// proofs, and a [Batch] hashes many leaves or nodes fast.
package merkle

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/bits"
)

// Hash is the hash of a leaf or a subtree.
type Hash = [sha256.Size]byte

// These prefixes are hashed before the data, so that a leaf cannot be mistaken for an inner node.
const (
	LeafPrefix = 0
	nodePrefix = 1
)

func parent(left, right *Hash) Hash {
	var b [1 + 2*sha256.Size]byte
	b[0], *(*Hash)(b[1:]), *(*Hash)(b[1+sha256.Size:]) = nodePrefix, *left, *right
	return sha256.Sum256(b[:])
}

// Edge is the right edge of a tree: the hashes of its largest full subtrees, called peaks. They are
// enough to add leaves and to compute the root. The zero value is the empty tree. Edges may be
// copied and compared.
type Edge struct {
	Size  uint64   // number of leaves
	peaks [64]Hash // peaks[h] is the hash of the full subtree of height h if bit h of Size is set, else zero
}

// Node is the full subtree over the leaves in [Number<<Height, (Number+1)<<Height).
type Node struct {
	Height int
	Number uint64
}

// Add appends a leaf. The given function, if not nil, is called for each inner node that the leaf
// completes (one on average).
func (e *Edge) Add(leaf Hash, completed func(Node, Hash)) {
	top, height := leaf, 0
	for e.has(height) {
		top = parent(&e.peaks[height], &top)
		e.peaks[height] = Hash{}
		height++
		if completed != nil {
			completed(Node{height, e.Size >> height}, top)
		}
	}
	e.peaks[height] = top
	e.Size++
}

// AddAll appends leaves, and overwrites their slice. It hashes the inner nodes of each height
// together in b, which must be empty.
func (e *Edge) AddAll(leaves []Hash, b *Batch) {
	join := func(left, right *Hash) {
		b.Buffer = append(append(append(b.Buffer, nodePrefix), left[:]...), right[:]...)
		b.End()
	}
	for height, nodes := 0, leaves; len(nodes) > 0; height, nodes = height+1, b.Sum(leaves) {
		if e.has(height) {
			join(&e.peaks[height], &nodes[0])
			e.peaks[height], nodes = Hash{}, nodes[1:]
		}
		for ; len(nodes) >= 2; nodes = nodes[2:] {
			join(&nodes[0], &nodes[1])
		}
		if len(nodes) == 1 {
			e.peaks[height] = nodes[0]
		}
	}
	e.Size += uint64(len(leaves))
}

func (e *Edge) has(height int) bool { return e.Size>>height&1 == 1 }

// Lookup returns the hash of a node if it is one of the full subtrees that the edge stores (its
// peaks). It can serve as a Source.
func (e *Edge) Lookup(n Node) (Hash, bool) {
	if !e.has(n.Height) || n.Number != e.Size>>n.Height-1 {
		return Hash{}, false
	}
	return e.peaks[n.Height], true
}

// Root returns the hash of the tree.
func (e *Edge) Root() Hash {
	if e.Size == 0 {
		return sha256.Sum256(nil)
	}
	root := e.peaks[bits.TrailingZeros64(e.Size)]
	for rest := e.Size & (e.Size - 1); rest > 0; rest &= rest - 1 {
		root = parent(&e.peaks[bits.TrailingZeros64(rest)], &root)
	}
	return root
}

// Append appends the edge's encoding: the size in eight bytes, and then the peaks, the
// lowest first.
func (e *Edge) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, e.Size)
	for rest := e.Size; rest > 0; rest &= rest - 1 {
		dst = append(dst, e.peaks[bits.TrailingZeros64(rest)][:]...)
	}
	return dst
}

var errEdge = errors.New("malformed edge of a Merkle tree")

// Decode reads an edge from the start of b and returns the remaining bytes.
func (e *Edge) Decode(b []byte) ([]byte, error) {
	if len(b) < 8 {
		return nil, errEdge
	}
	size, b := binary.BigEndian.Uint64(b), b[8:]
	if size >= 1<<63 || len(b) < bits.OnesCount64(size)*sha256.Size { // Add must not overflow
		return nil, errEdge
	}
	*e = Edge{Size: size}
	for rest := size; rest > 0; rest &= rest - 1 {
		e.peaks[bits.TrailingZeros64(rest)], b = Hash(b), b[sha256.Size:]
	}
	return b, nil
}

// Within returns an earlier edge of this tree, with at most size leaves. It drops the lowest peaks
// until the tree is small enough.
func (e *Edge) Within(size uint64) Edge {
	earlier := *e
	for earlier.Size > size {
		earlier.peaks[bits.TrailingZeros64(earlier.Size)] = Hash{}
		earlier.Size &= earlier.Size - 1
	}
	return earlier
}
