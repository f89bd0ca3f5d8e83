package container

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

type task struct{ due, index int }

func (t *task) Before(other *task) bool { return t.due < other.due }
func (t *task) Moved(index int)         { t.index = index }

func TestHeap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var h Heap[*task]
	var want []*task // the same, sorted
	for range 5000 {
		if len(want) == 0 || random.IntN(5) < 3 {
			x := &task{due: random.Int()}
			h.Push(x)
			at, _ := slices.BinarySearchFunc(want, x, func(a, b *task) int { return cmp.Compare(a.due, b.due) })
			want = slices.Insert(want, at, x)
		} else {
			at := random.IntN(len(want))
			x := want[at]
			want = slices.Delete(want, at, at+1)
			if got := h.Remove(x.index); got != x || x.index != -1 {
				t.Fatalf("removed %+v, want %+v", got, x)
			}
		}
		if len(h) != len(want) || len(h) > 0 && h[0] != want[0] {
			t.Fatalf("the first of %d is %+v, want %+v of %d", len(h), h[0], want[0], len(want))
		}
	}
}
