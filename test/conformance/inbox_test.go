package conformance

import (
	"sync"
	"time"

	"github.com/foxmq/foxmq/test/kit"
)

// inbox holds what has come until somebody takes it, however much that is. One goroutine puts,
// another one takes.
type inbox[T any] struct {
	news chan struct{} // has room for one
	over chan struct{} // closed when nothing more comes

	mu    sync.Mutex
	items []T // guarded by mu
}

func newInbox[T any]() *inbox[T] {
	return &inbox[T]{news: make(chan struct{}, 1), over: make(chan struct{})}
}

func (b *inbox[T]) put(item T) {
	b.mu.Lock()
	b.items = append(b.items, item)
	b.mu.Unlock()
	select {
	case b.news <- struct{}{}:
	default:
	}
}

func (b *inbox[T]) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.items)
}

// pop returns the next one if there is one.
func (b *inbox[T]) pop() (item T, there bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.items) > 0 {
		item, there = b.items[0], true
		b.items = b.items[1:]
	}
	return item, there
}

// take waits for the next one. At the end it is nil; in time is false if nothing has come for
// too long.
func (b *inbox[T]) take() (item T, inTime bool) {
	timeout := time.NewTimer(kit.Patience)
	defer timeout.Stop()
	for {
		if item, there := b.pop(); there {
			return item, true
		}
		select {
		case <-b.news:
		case <-b.over:
			item, _ = b.pop() // what came last
			return item, true
		case <-timeout.C:
			return item, false
		}
	}
}
