package topic

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestFiltersOfFewShapesAreInTheTree(t *testing.T) {
	var trie Trie[string, int]
	for i := range 3 * maxShapes {
		levels := strings.NewReplacer("0", "+/", "1", fmt.Sprint(i, "/")).Replace(fmt.Sprintf("%011b", i%2048))
		trie.Subscribe(levels+"#", "key", i)
	}
	if n := len(trie.branching.numbers); n > 0 {
		t.Errorf("%d filters are compared with every name", n)
	}
}

// A filter stays where it was put, also when the tree gains or loses room for its shape.
func TestMoreShapesThanTheTreeAdmits(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	filters := make([]string, 600)
	for i := range filters {
		for range 20 + random.IntN(50) {
			filters[i] += []string{"a/", "+/"}[random.IntN(2)]
		}
		filters[i] += "#"
	}
	var trie Trie[string, int]
	all := model{}
	for i := range 10_000 {
		filter, key := filters[random.IntN(len(filters))], fmt.Sprint(random.IntN(2))
		_, there := all[filter+" "+key]
		if random.IntN(2) == 0 {
			if all[filter+" "+key] = i; trie.Subscribe(filter, key, i) == there {
				t.Fatalf("subscribe %q: was there %v", filter, there)
			}
		} else if delete(all, filter+" "+key); trie.Unsubscribe(filter, key) != there {
			t.Fatalf("unsubscribe %q: was there %v", filter, there)
		}
		if len(trie.shapes) > maxShapes {
			t.Fatalf("%d shapes", len(trie.shapes))
		}
		if i%200 == 0 {
			name := strings.Repeat("a/", random.IntN(40)) + "b" + strings.Repeat("/a", 40)
			if got, want := trieMatches(&trie, name), all.matches(name); !slices.Equal(got, want) {
				t.Fatalf("%q: got %q, want %q", name, got, want)
			}
		}
	}
	if trie.root.empty() || len(trie.branching.numbers) == 0 {
		t.Error("all filters are in one place")
	}
	for both := range all {
		filter, key, _ := strings.Cut(both, " ")
		trie.Unsubscribe(filter, key)
	}
	checkEmpty(t, &trie)
}

// occupy leaves no room for further shapes in the tree, until the returned function is called.
func (all *shapes) occupy() (release func()) {
	*all = shapes{}
	for s := range shape(maxShapes) {
		(*all)[1<<63|s] = 1
	}
	return func() { *all = nil }
}
