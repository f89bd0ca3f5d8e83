package broker

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
)

const (
	// watchInterval is the time between two checks of the cells, while there is a call or one was slow recently.
	watchInterval = time.Millisecond
	// calmInterval is the time between two checks otherwise. It is longer because waking the watcher costs as much as the fast
	// hook calls themselves.
	calmInterval = 5 * time.Millisecond
	// watchClosely is the number of checks for which a slow call counts as recent.
	watchClosely = 1000
	// watchIdle is the number of checks without a call after which the watcher sleeps until the next call.
	watchIdle = 20
	// hookGrace is how long a hook may take to return after its context has ended.
	hookGrace = time.Second
	// slotsPerReader is the number of slots for each reader that may have a turn.
	slotsPerReader = 4
)

// errHook ends the connection of a client whose hook failed.
var errHook = fmt.Errorf("hook failed: %w", &mqtt.Error{Code: mqtt.ImplementationSpecificError})

// calls tracks the hook calls in progress. It is safe for concurrent use.
type calls struct {
	slots  []callSlot
	asleep atomic.Bool   // the watcher sleeps
	wake   chan struct{} // wakes the sleeping watcher

	mu sync.Mutex // guards the fields of calls without a turn
}

// callSlot holds a call whose reader has its turn. It fills a cache line to avoid false sharing.
type callSlot struct {
	call atomic.Pointer[call]
	_    [56]byte
}

func newCalls(readers int) *calls {
	return &calls{slots: make([]callSlot, slotsPerReader*readers), wake: make(chan struct{}, 1)}
}

// call is a reader's call of a hook.
type call struct {
	lazyContext // the context that the hook gets
	client      *client
	slot        *callSlot // nil if the call began without a turn
	finished    bool      // the hook has returned normally

	long bool        // the call is in progress without a turn; guarded by Watcher.mu
	stop func() bool // cancels the timer that abandons the reader; guarded by Watcher.mu
}

// call calls a hook in the reader's turn. It returns the hook's error, or errHook after a panic. If the reader was
// abandoned meanwhile, call does not return.
func (c *client) call(f func(context.Context) error) error {
	k := c.input.call
	if k == nil {
		k = c.newCall(c.broker.config.Hooks.Timeout)
		c.input.call = k
	}
	if !c.broker.calls.register(k) {
		c.broker.calls.registerBlocking(k)
	}
	return k.run(f)
}

// callBlocking calls a hook that is expected to block. It ends the reader's turn first.
func (c *client) callBlocking(timeout time.Duration, f func(context.Context) error) error {
	k := c.newCall(timeout)
	c.broker.calls.registerBlocking(k)
	return k.run(f)
}

func (c *client) newCall(timeout time.Duration) *call {
	return &call{lazyContext: lazyContext{parent: c.ctx, timeout: timeout}, client: c}
}

func (k *call) run(f func(context.Context) error) (err error) {
	defer k.returned(&err)
	k.finished = false
	err = f(k)
	k.finished = true
	return err
}

// returned is deferred, so that it also runs after a panic or runtime.Goexit in the hook.
func (k *call) returned(err *error) {
	c := k.client
	cause := recover()
	if cause != nil {
		c.hookPanicked(cause)
		*err = errHook
	}
	if k.slot == nil || !k.slot.call.CompareAndSwap(k, nil) {
		c.broker.calls.end(k)
		c.source.takeTurn()
	}
	if k.forget() {
		c.input.call = nil // the hook may have kept its context
	}
	if cause == nil && !k.finished {
		go c.endWithoutReader()
	}
}

func (c *client) hookPanicked(cause any) {
	c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook panicked; client disconnected", zap.Any("panic", cause), zap.ByteString("stack", debug.Stack()))
}

func (c *client) hookStuck() {
	c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook did not return in time; client disconnected")
}

// endWithoutReader ends the connection of a client whose reader was abandoned.
func (c *client) endWithoutReader() {
	if c.served {
		c.conclude(errHook)
		return
	}
	c.refuse(errHook)
	c.conclude(errRefused)
}

// register puts a call into a free cell, or returns false if there is none.
func (t *calls) register(k *call) bool {
	first := int(k.client.number % uint64(len(t.slots)))
	for i := range t.slots {
		k.slot = &t.slots[(first+i)%len(t.slots)]
		if k.slot.call.CompareAndSwap(nil, k) {
			if t.asleep.Load() {
				t.rouse()
			}
			return true
		}
	}
	k.slot = nil
	return false
}

func (t *calls) rouse() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// watchCalls starts the watcher if any hook needs it, and returns a function that stops it.
func (b *Broker) watchCalls() (end func()) {
	if b.config.Hooks.Publish == nil && b.config.Hooks.Subscribe == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() { b.calls.watch(ctx) })
	return func() { cancel(); watcher.Wait() }
}

// watch checks the cells until ctx ends.
func (t *calls) watch(ctx context.Context) {
	seen := make([]*call, len(t.slots))
	for idle, closely := 0, 0; ctx.Err() == nil; idle, closely = idle+1, max(0, closely-1) {
		t.asleep.Store(idle >= watchIdle) // set before the check, so a call that the check misses wakes the watcher
		some, slow := t.look(seen)
		if slow {
			closely = watchClosely
		}
		switch {
		case some:
			idle = 0
			time.Sleep(watchInterval)
		case idle >= watchIdle:
			idle = 0
			select {
			case <-ctx.Done():
			case <-t.wake:
			}
		case closely > 0:
			time.Sleep(watchInterval)
		default:
			time.Sleep(calmInterval)
		}
	}
}

// look ends the turn of each reader that was also in a call at the previous check. It reports whether there is any call, and
// whether any is slow. Two fast calls of one reader may be taken for a slow one; that is rare and harmless.
func (t *calls) look(seen []*call) (some, slow bool) {
	for i := range t.slots {
		k := t.slots[i].call.Load()
		if some = some || k != nil; k != nil && k == seen[i] {
			t.takeTurn(&t.slots[i], k)
			slow = true
		}
		seen[i] = k
	}
	return some, slow
}

func (t *calls) takeTurn(slot *callSlot, k *call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slot.call.CompareAndSwap(k, nil) { // the reader now blocks on mu in end
		t.begin(k)
	}
}

// registerBlocking registers a call outside the slots, without a turn.
func (t *calls) registerBlocking(k *call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.begin(k)
}

// begin ends the reader's turn and limits the duration of the call. The caller holds mu.
func (t *calls) begin(k *call) {
	k.client.source.pause()
	k.long = true
	k.stop = context.AfterFunc(k.known(), func() { time.AfterFunc(hookGrace, func() { t.giveUp(k) }) })
}

// end ends a call without a turn. If its reader was abandoned, it ends the goroutine.
func (t *calls) end(k *call) {
	if !t.isFirst(k) {
		runtime.Goexit()
	}
	k.stop()
}

// isFirst marks a call without a turn as over, and reports whether it was still in progress. That decides the race between the
// hook's return and its time-out.
func (t *calls) isFirst(k *call) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := k.long
	k.long = false
	return first
}

// giveUp abandons a reader whose hook did not return in time.
func (t *calls) giveUp(k *call) {
	if t.isFirst(k) {
		k.client.hookStuck()
		k.client.endWithoutReader()
	}
}

// hookErred logs that a hook returned something invalid, and returns the error that ends the connection.
func (c *client) hookErred(hook, what string) error {
	c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook returned something invalid; client disconnected", zap.String("hook", hook),
		zap.String("invalid", what))
	return errHook
}
