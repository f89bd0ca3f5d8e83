package container

import (
	"math/rand/v2"
	"testing"
)

// TestFIFO pushes and pops in bursts, and looks at all items.
func TestFIFO(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var q FIFO[int]
	first, next := 0, 0
	for range 2000 {
		for range random.IntN(5 * block) {
			q.Push(next)
			next++
		}
		for range random.IntN(6 * block) {
			if first < next {
				q.Pop()
				first++
			}
		}
		if q.Len() != next-first {
			t.Fatalf("len is %d, want %d", q.Len(), next-first)
		}
		for i := range q.Len() {
			if got := *q.At(i); got != first+i {
				t.Fatalf("item %d is %d, want %d", i, got, first+i)
			}
		}
		if head := q.First(); (head == nil) != (first == next) {
			t.Fatalf("the first of %d items is %v", next-first, head)
		}
	}
}

// TestFIFOForgetsWhatPassed: a queue that never runs empty does not grow by what has passed
// through it.
func TestFIFOForgetsWhatPassed(t *testing.T) {
	for _, length := range []int{4, 4 * block} {
		var q FIFO[int]
		for range length {
			q.Push(0)
		}
		for range 100 * length {
			q.Push(0)
			q.Pop()
		}
		room := cap(q.items) + block*len(q.spare)
		for _, b := range q.later {
			room += cap(b)
		}
		if room > length+3*block {
			t.Errorf("%d items take room for %d", length, room)
		}
	}
}

// entry is as large as what the broker queues for a client.
type entry [8]uint64

// BenchmarkFIFO lets a queue of some length run.
func BenchmarkFIFO(b *testing.B) {
	for name, length := range map[string]int{"short": 10, "long": 10_000} {
		b.Run(name, func(b *testing.B) {
			var q FIFO[entry]
			for range length {
				q.Push(entry{})
			}
			b.ReportAllocs()
			for b.Loop() {
				q.Push(entry{})
				q.Pop()
			}
		})
	}
}

// BenchmarkFIFOGrows fills a queue.
func BenchmarkFIFOGrows(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		var q FIFO[entry]
		for range 1 << 16 {
			q.Push(entry{})
		}
	}
}

func TestFIFOKeepsItsMemoryIfAsked(t *testing.T) {
	q := FIFO[int]{Keep: 10_000}
	allocations := testing.AllocsPerRun(10, func() {
		for i := range q.Keep {
			q.Push(i)
		}
		for i := range q.Keep {
			if *q.First() != i {
				t.Fatalf("item %d is %d", i, *q.First())
			}
			q.Pop()
		}
	})
	if allocations > 20 { // the list of blocks, as it grows
		t.Errorf("%v allocations", allocations)
	}
}
