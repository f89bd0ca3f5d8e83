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
			path, err := Prove(Leaves(leaves), uint64(m), uint64(size))
			if err != nil || !slices.Equal(path, slowPath(m, leaves[:size])) {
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

func TestEveryLeafIsProven(t *testing.T) {
	leaves, edges, _ := grow(21)
	for size := range edges {
		for position := range size {
			checkLeaf(t, leaves, &edges[position], &edges[size])
		}
	}
}

// checkLeaf proves a leaf from the edge before it and the leaves after it, and alters the result in
// every way.
func checkLeaf(t *testing.T, all []Hash, before, tree *Edge) {
	position := before.Size
	path, err := Prove(func(n Node) (Hash, bool) {
		if n.Number<<n.Height <= position {
			return before.Lookup(n)
		}
		return Leaves(all)(n)
	}, position, tree.Size)
	expect := func(valid bool, what string, at uint64, path []Hash) {
		root, ok := RootFromPath(all[position], at, tree.Size, path)
		if err != nil || valid != (ok && root == tree.Root()) {
			t.Fatalf("leaf %d of %d with %s: valid %t, %v", position, tree.Size, what, !valid, err)
		}
	}
	expect(true, "its path", position, path)
	expect(false, "a later position", position+1, path)
	expect(false, "an earlier position", position-1, path)
	expect(false, "a spare hash", position, append(path, Hash{}))
	for _, hashes := range [][]Hash{all[position:][:1], path} {
		for i := range hashes {
			hashes[i][0]++
			expect(false, "an altered hash", position, path)
			hashes[i][0]--
		}
	}
}

func TestMissingLeaf(t *testing.T) {
	if _, err := Prove(Leaves(make([]Hash, 3)), 0, 1<<60); !errors.Is(err, ErrMissing) {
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

func TestAddAllIsAddForEach(t *testing.T) {
	leaves, edges, _ := grow(70)
	var b Batch
	for from := range edges {
		for to := from; to < len(edges); to++ {
			edge := edges[from]
			if edge.AddAll(slices.Clone(leaves[from:to]), &b); edge != edges[to] {
				t.Fatalf("wrong edge after the leaves from %d to %d", from, to)
			}
		}
	}
}
