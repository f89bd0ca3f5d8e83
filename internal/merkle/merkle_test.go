package merkle

import (
	"crypto/sha256"
	"errors"
	"slices"
	"testing"
)

// slowRoot and slowPath are MTH and PATH as RFC 6962 defines them.
func slowRoot(leaves []Hash) Hash {
	if len(leaves) == 1 {
		return leaves[0]
	}
	left, right := slowRoot(leaves[:middle(leaves)]), slowRoot(leaves[middle(leaves):])
	return sha256.Sum256(slices.Concat([]byte{1}, left[:], right[:]))
}

func slowPath(m int, leaves []Hash) []Hash {
	switch k := middle(leaves); {
	case len(leaves) == 1:
		return nil
	case m < k:
		return append(slowPath(m, leaves[:k]), slowRoot(leaves[k:]))
	default:
		return append(slowPath(m-k, leaves[k:]), slowRoot(leaves[:k]))
	}
}

func middle(leaves []Hash) (k int) {
	for k = 1; 2*k < len(leaves); {
		k *= 2
	}
	return k
}

// grow returns leaves, the edge at each size, and the inner nodes.
func grow(size int) (leaves []Hash, edges []Edge, inner map[Node]Hash) {
	edges, inner = make([]Edge, size+1), map[Node]Hash{}
	for i := range size {
		leaves, edges[i+1] = append(leaves, sha256.Sum256([]byte{LeafPrefix, byte(i)})), edges[i]
		edges[i+1].Add(leaves[i], func(n Node, h Hash) { inner[n] = h })
	}
	return leaves, edges, inner
}

func TestRootsAndPathsAreThoseOfTheRFC(t *testing.T) {
	leaves, edges, inner := grow(70)
	for size := 1; size <= len(leaves); size++ {
		if edges[size].Root() != slowRoot(leaves[:size]) {
			t.Fatalf("wrong root of %d leaves", size)
		}
		for m := range size {
			if path, err := Prove(Leaves(leaves), uint64(m), uint64(m+1), uint64(size)); err != nil || !slices.Equal(path, slowPath(m, leaves[:size])) {
				t.Fatalf("wrong path of leaf %d of %d: %v", m, size, err)
			}
		}
	}
	for n, h := range inner {
		if h != slowRoot(leaves[n.Number<<n.Height:][:1<<n.Height]) {
			t.Errorf("wrong hash of %+v", n)
		}
	}
}

func TestEveryRangeIsProven(t *testing.T) {
	leaves, edges, _ := grow(21)
	for size := range uint64(len(edges)) {
		for to := range size + 1 {
			for from := range to {
				checkRange(t, leaves, &edges[from], to, &edges[size])
			}
		}
	}
}

// checkRange proves a range from the edge before it and the leaves behind it, and alters the result in every way.
func checkRange(t *testing.T, all []Hash, before *Edge, to uint64, tree *Edge) {
	from, leaves := before.Size, all[before.Size:to]
	proof, err := Prove(func(n Node) (Hash, bool) {
		if n.Number<<n.Height < to {
			return before.Lookup(n)
		}
		return Leaves(all)(n)
	}, from, to, tree.Size)
	if edge, ok := Verify(leaves, from, tree.Size, proof, tree.Root()); err != nil || !ok || edge != *before {
		t.Fatalf("[%d, %d) of %d: %v, %v", from, to, tree.Size, ok, err)
	}
	refuse := func(what string, at uint64, proof []Hash) {
		if _, ok := Verify(leaves, at, tree.Size, proof, tree.Root()); ok {
			t.Fatalf("[%d, %d) of %d passes with %s", from, to, tree.Size, what)
		}
	}
	refuse("a later position", from+1, proof)
	refuse("an earlier position", from-1, proof)
	refuse("a spare hash", from, append(proof, Hash{}))
	for _, hashes := range [][]Hash{leaves, proof} {
		for i := range hashes {
			hashes[i][0]++
			refuse("an altered hash", from, proof)
			hashes[i][0]--
		}
	}
}

func TestMissingLeaf(t *testing.T) {
	if _, err := Prove(Leaves(make([]Hash, 3)), 0, 1, 1<<60); !errors.Is(err, ErrMissing) {
		t.Error(err)
	}
}

func TestEdgeEncoding(t *testing.T) {
	_, edges, _ := grow(9)
	for _, e := range edges {
		got, b := edges[7], e.Append(nil)
		if rest, err := got.Decode(append(b, 7)); err != nil || got != e || len(rest) != 1 {
			t.Errorf("size %d does not come back: %v", e.Size, err)
		}
		if _, err := got.Decode(b[:len(b)-1]); err == nil {
			t.Errorf("size %d: a truncated edge passes", e.Size)
		}
	}
}
