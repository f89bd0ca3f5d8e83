package connector

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// BatchSize is the most messages that a connector hands to its inbox at once.
const BatchSize = 1000

// queueBytes bounds the total size of a Queue's items. A larger item is accepted when the queue
// is empty.
const queueBytes = 8 << 20

// Queue collects the messages that a server pushes while the previous batch is being ordered. Only
// one goroutine may call Drain.
type Queue[T any] struct {
	items chan sized[T]
	bytes *semaphore.Weighted
}

type sized[T any] struct {
	item T
	size int64
}

// NewQueue returns an empty queue.
func NewQueue[T any]() *Queue[T] {
	return &Queue[T]{make(chan sized[T], BatchSize-1), semaphore.NewWeighted(queueBytes)}
}

// Put adds an item, and waits while the queue is full. It drops the item if the context ends.
func (q *Queue[T]) Put(ctx context.Context, item T, bytes int) {
	size := int64(min(bytes, queueBytes))
	if q.bytes.Acquire(ctx, size) != nil {
		return
	}
	if !pace.Send(ctx, q.items, sized[T]{item, size}) {
		q.bytes.Release(size)
	}
}

// Drain calls take with each batch of queued items, until that fails or the context ends.
func (q *Queue[T]) Drain(ctx context.Context, take func([]T) error) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case first := <-q.items:
			batch, size := []T{first.item}, first.size
			for range len(q.items) {
				next := <-q.items
				batch, size = append(batch, next.item), size+next.size
			}
			q.bytes.Release(size)
			if err := take(batch); err != nil {
				return err
			}
		}
	}
}
