// Package hookcall runs the hooks of an embedding program so that a slow or stuck hook harms only
// its own client.
//
// A client's packets are read by one goroutine, its reader. Only a few readers may handle packets
// at a time; such a reader "has a turn" (see package netio). Most hooks return at once, so the
// reader calls them during its turn, and registers each call in a cell of a shared table. A watcher
// goroutine checks the cells every millisecond. If it finds the same call twice in a row, it ends
// that reader's turn. If a hook does not return in time, another goroutine ends the connection; the
// abandoned reader exits if the hook ever returns.
package hookcall

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// watchInterval is the time between two checks of the cells while a call is in progress, or
	// after a recent slow call.
	watchInterval = time.Millisecond
	// calmInterval is the time between two checks while no call is in progress and none was
	// slow recently. It is longer because waking the watcher costs as much as the fast hook
	// calls themselves.
	calmInterval = 5 * time.Millisecond
	// watchClosely is how many checks are made at watchInterval after a slow call.
	watchClosely = 1000
	// watchIdle is the number of checks without a call after which the watcher sleeps until the
	// next call.
	watchIdle = 20
	// Grace is how long a hook may take to return after its context has ended.
	Grace = time.Second
	// cellsPerReader is the number of cells for each reader that may have a turn.
	cellsPerReader = 4
)

// ErrFailed ends the connection of a client whose hook failed.
var ErrFailed = fmt.Errorf("hook failed: %w", &mqtt.Error{Code: mqtt.ImplementationSpecificError})

// Client is the broker's client for which a hook is called. Its methods are called when the
// hook fails.
type Client interface {
	HookPanicked(cause any)
	HookStuck()
	EndWithoutReader() // called if the reader goroutine is stuck in the hook, or the hook has called runtime.Goexit
}

// Watcher tracks the hook calls in progress. It is safe for concurrent use.
type Watcher struct {
	cells  []cell
	asleep atomic.Bool // Watch is waiting for wake
	wake   pace.Signal // wakes the sleeping watcher

	mu sync.Mutex // guards Call.blocking and Call.stop
}

// NewWatcher returns a Watcher for a broker in which the given number of readers (turns) may handle
// packets at a time.
func NewWatcher(turns int) *Watcher {
	return &Watcher{cells: make([]cell, cellsPerReader*turns), wake: pace.NewSignal()}
}

// cell holds a call whose reader still has its turn. It is padded to a cache line to avoid
// false sharing.
type cell struct {
	call atomic.Pointer[Call]
	_    [56]byte
}

// Call is a reader's call of a hook. It may be run again unless its method Used returns true.
type Call struct {
	LazyContext // the context that the hook gets
	watcher     *Watcher
	client      Client
	source      *netio.Source
	number      uint64 // chooses the first cell to try
	cell        *cell  // nil if the call began without a turn
	finished    bool   // the hook has returned normally

	blocking bool        // the call is in progress without a turn; guarded by Watcher.mu
	stop     func() bool // cancels the timer that abandons the reader; guarded by Watcher.mu
}

// NewCall returns a Call for the goroutine that reads from source. The argument number identifies
// the connection.
func (w *Watcher) NewCall(
	ctx context.Context, timeout time.Duration, client Client, source *netio.Source, number uint64,
) *Call {
	return &Call{
		LazyContext: LazyContext{Parent: ctx, Timeout: timeout},
		watcher:     w,
		client:      client,
		source:      source,
		number:      number,
	}
}

// Run calls a hook in the reader's turn. It returns the hook's error, or ErrFailed after a panic.
// If the reader was abandoned meanwhile, Run does not return.
func (c *Call) Run(f func(context.Context) error) error {
	if !c.watcher.register(c) {
		return c.RunBlocking(f)
	}
	return c.run(f)
}

// RunBlocking ends the reader's turn, and then calls a hook that is expected to block. Its results
// are the same as those of Run.
func (c *Call) RunBlocking(f func(context.Context) error) error {
	c.watcher.mu.Lock()
	c.watcher.begin(c)
	c.watcher.mu.Unlock()
	return c.run(f)
}

func (c *Call) run(f func(context.Context) error) (err error) {
	defer c.returned(&err)
	c.finished = false
	err = f(c)
	c.finished = true
	return err
}

// returned cleans up after a hook. It is deferred, so that it also runs after a panic or
// runtime.Goexit in the hook.
func (c *Call) returned(err *error) {
	cause := recover()
	if cause != nil {
		c.client.HookPanicked(cause)
		*err = ErrFailed
	}
	if c.cell == nil || !c.cell.call.CompareAndSwap(c, nil) {
		if !c.watcher.finish(c) { // the reader was abandoned
			runtime.Goexit()
		}
		c.stop()
		c.source.TakeTurn()
	}
	c.Cancel()
	if cause == nil && !c.finished {
		go c.client.EndWithoutReader()
	}
}

// register puts a call into a free cell, or returns false if there is none.
func (w *Watcher) register(c *Call) bool {
	first := int(c.number % uint64(len(w.cells)))
	for i := range w.cells {
		c.cell = &w.cells[(first+i)%len(w.cells)]
		if c.cell.call.CompareAndSwap(nil, c) {
			if w.asleep.Load() {
				w.wake.Raise()
			}
			return true
		}
	}
	c.cell = nil
	return false
}

// Watch checks the cells until ctx ends.
func (w *Watcher) Watch(ctx context.Context) {
	seen := make([]*Call, len(w.cells))
	for idle, closely := 0, 0; ctx.Err() == nil; idle, closely = idle+1, max(0, closely-1) {
		w.asleep.Store(idle >= watchIdle) // set before the check, so a call that the check misses wakes the watcher
		some, slow := w.check(seen)
		if slow {
			closely = watchClosely
		}
		switch {
		case some:
			idle = 0
			time.Sleep(watchInterval)
		case idle >= watchIdle:
			idle = 0
			pace.Await(ctx, w.wake)
		case closely > 0:
			time.Sleep(watchInterval)
		default:
			time.Sleep(calmInterval)
		}
	}
}

// check ends the turn of each reader that was also in a call at the previous check. It reports
// whether there is any call, and whether any is slow. Two fast calls of one reader may be mistaken
// for one slow call; that is rare and harmless.
func (w *Watcher) check(seen []*Call) (some, slow bool) {
	for i := range w.cells {
		c := w.cells[i].call.Load()
		some = some || c != nil
		if c != nil && c == seen[i] {
			w.evict(&w.cells[i], c)
			slow = true
		}
		seen[i] = c
	}
	return some, slow
}

func (w *Watcher) evict(from *cell, c *Call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if from.call.CompareAndSwap(c, nil) { // if the hook returns now, its reader waits for mu in Watcher.finish
		w.begin(c)
	}
}

// begin ends the reader's turn and limits the duration of the call. The caller holds mu.
func (w *Watcher) begin(c *Call) {
	c.source.Pause()
	c.blocking = true
	c.stop = context.AfterFunc(c.get(), func() { time.AfterFunc(Grace, func() { w.abandon(c) }) })
}

// finish marks a call whose reader has no turn as over, and reports whether it was still in
// progress. Both the hook's return and its time-out call finish, and only the first of them
// gets true.
func (w *Watcher) finish(c *Call) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := c.blocking
	c.blocking = false
	return first
}

// abandon ends the connection without its reader, if the hook has still not returned.
func (w *Watcher) abandon(c *Call) {
	if w.finish(c) {
		c.client.HookStuck()
		c.client.EndWithoutReader()
	}
}
