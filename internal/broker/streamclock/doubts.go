package streamclock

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

// doubts tracks the results whose age is in doubt. It is safe for concurrent use.
type doubts struct {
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

// raise puts the result at an index in doubt.
func (d *doubts) raise(index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.last.Store(index)
	d.unchecked.Store(index)
	d.raised.Raise()
}

// confirm settles the results up to a position, because an own command has checked the clock.
func (d *doubts) confirm(upTo position) {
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
func (d *doubts) assumeLate(upTo position) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.settle(upTo)
}

// settle ends the doubts about the results up to a position. The caller holds mu.
func (d *doubts) settle(upTo position) {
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

func (d *doubts) settledUpTo() position {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.settled
}

func (d *doubts) hurry(quit context.Context, index uint64) (news context.Context, overdue bool) {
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

// Doubted returns the index of the last result in doubt, or 0.
func (t *Tracker) Doubted() uint64 { return t.doubts.last.Load() }

// Hurry asks for a tick at once, and returns a context that ends when the doubt at an index may
// have been settled. That is nil if the clock has been checked. Overdue means that the doubt was
// settled without a check.
func (t *Tracker) Hurry(quit context.Context, index uint64) (news context.Context, overdue bool) {
	return t.doubts.hurry(quit, index)
}

// AwaitCheck waits until the age of a consensus time is no longer in doubt, or quit ends. The apply
// goroutine must not call it.
func (t *Tracker) AwaitCheck(quit context.Context, consensus int64) {
	index := t.Doubted()
	for index != 0 && consensus >= t.doubts.settledUpTo().time {
		news, overdue := t.Hurry(quit, index)
		if news == nil || overdue {
			return
		}
		<-news.Done()
	}
}

// Check orders a tick whenever the clock is in doubt, one at a time, until ctx ends. The function
// tick submits one and waits until it is applied; stalled reports whether the node has no quorum.
func (t *Tracker) Check(ctx context.Context, tick func(context.Context) error, stalled func() bool) {
	for pace.Await(ctx, t.doubts.raised) {
		if t.doubts.unchecked.Load() == 0 {
			continue // another own command has settled it
		}

		begun := time.Now()
		checked := t.lastResult()
		t.awaitTick(ctx, tick, stalled)
		t.doubts.confirm(checked)

		t.doubts.awaited.Wait(ctx, min(checkPauseFactor*time.Since(begun), longestCheckPause))
	}
}

// awaitTick orders a tick. While that is overdue it settles the doubts, so that queues can move on.
func (t *Tracker) awaitTick(ctx context.Context, tick func(context.Context) error, stalled func() bool) {
	pending, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		_ = tick(ctx) // fails only if the node stops
	}()

	// Results that end a long standstill get a second too, since the tick is probably right behind.
	var seen position
	for begun := time.Now(); pace.Sleep(pending, time.Second); {
		waited := time.Since(begun)
		if waited >= tickPatience || waited >= stalledTickPatience && stalled() {
			t.doubts.assumeLate(seen)
		}
		seen = t.lastResult()
	}
}
