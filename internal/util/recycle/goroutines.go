package recycle

import (
	"context"
	"sync/atomic"
)

// maxSpare limits the goroutines that wait for work. A process that needs more at once is busy, and
// then each of them does more.
const maxSpare = 16

// Goroutines runs functions on goroutines that have run others before. A new goroutine has a small
// stack, and growing it takes half as long as writing a packet to a socket.
//
// Concurrency: safe for use by many goroutines.
type Goroutines struct {
	done  <-chan struct{}
	work  chan func()
	spare atomic.Int32
}

// NewGoroutines returns Goroutines that keep spare ones until ctx is done.
func NewGoroutines(ctx context.Context) *Goroutines {
	return &Goroutines{done: ctx.Done(), work: make(chan func())}
}

// Go is like the statement "go f()". It never waits.
func (g *Goroutines) Go(f func()) {
	select {
	case g.work <- f:
	default:
		go g.run(f)
	}
}

func (g *Goroutines) run(f func()) {
	for ; f != nil; f = g.awaitWork() {
		f()
	}
}

// awaitWork returns the next function to run, or nil if this goroutine is not needed.
func (g *Goroutines) awaitWork() func() {
	defer g.spare.Add(-1)
	if g.spare.Add(1) > maxSpare {
		return nil
	}

	select {
	case f := <-g.work:
		return f
	case <-g.done:
		return nil
	}
}
