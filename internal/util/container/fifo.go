// Package container has two generic queues, FIFO and the priority queue Heap, has helpers for
// slices, and lets maps shrink.
package container

// block is the number of items in each block of a long FIFO.
const block = 64

// FIFO is a first-in, first-out queue that reuses its memory. It stores its items in blocks of 64,
// so a long queue is never copied when it grows, and takes little more memory than its items. The
// zero value is empty.
type FIFO[T any] struct {
	items []T // ring buffer with the oldest items; its length is a power of two
	start int
	size  int // number of items in the ring buffer

	later [][]T // the newer items, in blocks; all but the last are full
	spare [][]T // empty blocks for reuse

	// Keep is the number of items for which an emptied queue keeps memory. Set it for a queue that
	// fills and empties often.
	Keep int
}

// Len returns the number of items.
func (q *FIFO[T]) Len() int {
	last := len(q.later) - 1
	if last < 0 {
		return q.size
	}
	return q.size + last*block + len(q.later[last])
}

// Push adds an item.
func (q *FIFO[T]) Push(item T) {
	switch {
	case len(q.later) > 0 || q.size == block:
		q.pushLater(item)
		return
	case q.size == len(q.items):
		q.grow()
	}
	q.items[(q.start+q.size)&(len(q.items)-1)] = item
	q.size++
}

func (q *FIFO[T]) pushLater(item T) {
	last := len(q.later) - 1
	if last < 0 || len(q.later[last]) == block {
		q.later = append(q.later, q.fresh())
		last++
	}
	q.later[last] = append(q.later[last], item)
}

func (q *FIFO[T]) fresh() []T {
	last := len(q.spare) - 1
	if last < 0 {
		return make([]T, 0, block)
	}
	fresh := q.spare[last]
	q.spare[last], q.spare = nil, q.spare[:last]
	return fresh
}

// At returns the item at index i; the oldest has index 0.
func (q *FIFO[T]) At(i int) *T {
	if i < q.size {
		return &q.items[(q.start+i)&(len(q.items)-1)]
	}
	i -= q.size
	return &q.later[i/block][i%block]
}

// First returns the oldest item, or nil.
func (q *FIFO[T]) First() *T {
	if q.size == 0 {
		return nil
	}
	return q.At(0)
}

// Pop removes the oldest item. There must be one.
func (q *FIFO[T]) Pop() {
	var zero T
	q.items[q.start] = zero
	q.start = (q.start + 1) & (len(q.items) - 1)
	q.size--
	if q.size == 0 && len(q.later) > 0 {
		q.next()
	}
}

// next replaces the ring buffer, which has become empty, by the first block in q.later.
func (q *FIFO[T]) next() {
	next := q.later[0]
	if len(q.spare)*block <= q.Keep {
		q.spare = append(q.spare, q.items[:0])
	}
	q.items = next[:block]
	q.start = 0
	q.size = len(next)
	q.later[0] = nil
	q.later = q.later[1:]
	if len(q.later) == 0 {
		q.later = nil
		if q.Keep == 0 {
			q.spare = nil
		}
	}
}

// grow doubles the size of the ring buffer.
func (q *FIFO[T]) grow() {
	items := make([]T, max(8, 2*len(q.items)))
	for i := range q.size {
		items[i] = *q.At(i)
	}
	q.items, q.start = items, 0
}
