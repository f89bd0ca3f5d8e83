package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// A result that seems late may be fresh: if consensus time has stood still, the stream clock is
// ahead. Only a command that this node submits afterwards can tell. Until one is applied, a message
// that seems to have expired stays at the head of its client's queue.

const (
	// A tick that takes long shows that results really are late. The nodes of an overloaded cluster
	// must not add to its load, so each then pauses before its next tick, unless a message waits.
	checkPauseFactor  = 16 // times the duration of the tick
	longestCheckPause = 30 * time.Second

	// If a tick takes longer than this, results count as late without it. A message that is queued
	// by then waits on, unless that harms those behind it.
	tickPatience        = 10 * time.Second
	stalledTickPatience = 2 * time.Second // on a node without a quorum
)

// clockDoubts tracks the results whose age is in doubt. It is safe for concurrent use.
type clockDoubts struct {
	raised  pace.Signal   // a tick is needed
	awaited pace.Signal   // a message waits for it
	last    atomic.Uint64 // the index of the last result in doubt, or 0; changed under mu

	// unchecked is like last, but an overdue tick does not clear it.
	unchecked atomic.Uint64

	mu      sync.Mutex
	settled position        // the results up to here are no longer in doubt
	checked uint64          // the results up to this index were settled by an own command
	news    context.Context // ends when settled changes; nil while nobody waits
	tell    context.CancelFunc
}

func newClockDoubts() *clockDoubts {
	return &clockDoubts{raised: pace.NewSignal(), awaited: pace.NewSignal()}
}

// raise puts the result at an index in doubt.
func (d *clockDoubts) raise(index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.last.Store(index)
	d.unchecked.Store(index)
	d.raised.Raise()
}

// confirm settles the results up to a position, because an own command has checked the clock.
func (d *clockDoubts) confirm(upTo position) {
	if d.unchecked.Load() == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()

	d.checked = max(d.checked, upTo.index)
	if upTo.index >= d.unchecked.Load() {
		d.unchecked.Store(0)
	}
	d.settle(upTo)
}

// assumeLate settles the results up to a position without a check.
func (d *clockDoubts) assumeLate(upTo position) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.settle(upTo)
}

// settle ends the doubts about the results up to a position. The caller holds mu.
func (d *clockDoubts) settle(upTo position) {
	if upTo.index > d.settled.index {
		d.settled = upTo
	}
	if upTo.index >= d.last.Load() {
		d.last.Store(0)
	}

	// Those who still wait will ask again.
	select {
	case <-d.awaited:
	default:
	}
	if d.news != nil {
		d.tell()
		d.news = nil
	}
}

func (d *clockDoubts) settledUpTo() position {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.settled
}

// hurry asks for a tick at once, and returns a context that ends when the doubt at an index may
// have been settled. That is nil if the clock has been checked. Overdue means that the doubt was
// settled without a check.
func (d *clockDoubts) hurry(quit context.Context, index uint64) (news context.Context, overdue bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if index <= d.checked || quit.Err() != nil {
		return nil, false
	}
	if d.news == nil {
		d.news, d.tell = context.WithCancel(quit)
	}
	d.awaited.Raise()
	return d.news, index <= d.settled.index
}

// checkClock orders a tick whenever the stream clock is in doubt, one at a time, until ctx ends.
func (b *Broker) checkClock(ctx context.Context) {
	doubts := b.clock.doubts
	for pace.Await(ctx, doubts.raised) {
		if doubts.unchecked.Load() == 0 {
			continue // another own command has settled it
		}

		begun := time.Now()
		checked := b.clock.lastResult()
		b.awaitTick(ctx)
		doubts.confirm(checked)

		doubts.awaited.Wait(ctx, min(checkPauseFactor*time.Since(begun), longestCheckPause))
	}
}

// awaitTick orders a tick. While that is overdue it settles the doubts, so that queues can move on.
func (b *Broker) awaitTick(ctx context.Context) {
	pending, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		_ = b.CatchUp(ctx) // fails only if the node stops
	}()

	// Results that end a long standstill get a second too, since the tick is probably right behind.
	var seen position
	for begun := time.Now(); pace.Sleep(pending, time.Second); {
		waited := time.Since(begun)
		if waited >= tickPatience || waited >= stalledTickPatience && b.config.State.Stalled() {
			b.clock.doubts.assumeLate(seen)
		}
		seen = b.clock.lastResult()
	}
}
