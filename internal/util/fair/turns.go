package fair

import (
	"sync"
	"sync/atomic"
)

// Turns limits how many goroutines work at a time, and picks the next one fairly. A turn is
// the right to work. A goroutine with little work does not queue behind all the busy ones, as
// it would in Go's scheduler. While turns are free, taking and ending one costs only a few
// atomic operations.
//
// It is safe for concurrent use.
type Turns struct {
	length int64        // amount of work (see Turn.Spend) after which a turn should end if other goroutines wait
	free   atomic.Int64 // free turns
	wanted atomic.Int64 // number of goroutines that wait or are about to wait; changed with mu held
	spare  sync.Pool    // unused channels for waiting, so that idle clients keep none

	mu      sync.Mutex
	waiting *Queue[chan struct{}] // one channel of capacity 1 for each waiting goroutine; guarded by mu
	waits   uint64                // how often a goroutine had to wait; guarded by mu
}

// NewTurns allows n turns at a time. The argument length is the work (see Spend) after which a turn
// should end if other goroutines wait.
func NewTurns(n int, length int64) *Turns {
	t := &Turns{
		length:  length,
		waiting: NewQueue[chan struct{}](length),
		spare:   sync.Pool{New: func() any { return make(chan struct{}, 1) }},
	}
	t.free.Store(int64(n))
	return t
}

// Turn returns the handle with which a client takes and ends its turns. The turn is not taken yet.
func (t *Turns) Turn(who Key) Turn { return Turn{of: t, who: who} }

// Waits returns how often a goroutine had to wait.
func (t *Turns) Waits() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.waits
}

// take takes a free turn, if there is one.
func (t *Turns) take() bool {
	for {
		free := t.free.Load()
		if free == 0 {
			return false
		}
		if t.free.CompareAndSwap(free, free-1) {
			return true
		}
	}
}

// give hands free turns to waiting goroutines. The caller holds mu.
func (t *Turns) give() {
	for t.waiting.Len() > 0 && t.take() {
		t.wanted.Add(-1)
		ready, _ := t.waiting.Front()
		*ready <- struct{}{}
		t.waiting.Pop()
	}
}

// Turn is the right of one goroutine to work. It is not safe for concurrent use.
type Turn struct {
	of    *Turns
	who   Key
	taken bool
	work  int64 // work done in this turn; Due resets it while nobody waits
}

// SetUser changes the user of the client's Key.
func (t *Turn) SetUser(user uint64) { t.who.User = user }

// TryTake takes the turn if that is possible without waiting, and reports whether it is taken now.
func (t *Turn) TryTake() bool {
	if !t.taken && t.of.wanted.Load() == 0 && t.of.take() {
		t.taken, t.work = true, 0
	}
	return t.taken
}

// Crowded reports whether taking the turn would mean waiting with dozens of other goroutines.
func (t *Turn) Crowded() bool { return !t.taken && t.of.wanted.Load() >= 32 }

// Take takes the turn, unless it is taken already, and waits if necessary.
func (t *Turn) Take() {
	if !t.TryTake() {
		t.wait()
		t.taken, t.work = true, 0
	}
}

// wait queues for a turn. No wake-up is lost: a goroutine that ends its turn meanwhile either
// sees that Turns.wanted is above 0 and calls Turns.give, or has freed its turn before wait
// itself calls Turns.give.
func (t *Turn) wait() {
	all := t.of
	ready := all.spare.Get().(chan struct{})
	all.mu.Lock()
	all.wanted.Add(1)
	all.waiting.Push(t.who, ready, 0)
	all.waits++
	all.give()
	all.mu.Unlock()
	<-ready
	all.spare.Put(ready)
}

// Spend records an amount of work done in this turn, in the same unit as the length given
// to NewTurns.
func (t *Turn) Spend(work int) { t.work += int64(work) }

// Due reports whether the turn should end: it has done its amount of work, and other goroutines
// wait. If none waits, the count restarts.
func (t *Turn) Due() bool {
	if !t.taken || t.work < t.of.length {
		return false
	}
	if t.of.wanted.Load() > 0 {
		return true
	}
	t.work = 0
	return false
}

// End gives the turn back, if it is taken. A goroutine must end its turn before it blocks on
// anything but a lock.
func (t *Turn) End() {
	if !t.taken {
		return
	}
	t.taken = false
	all := t.of
	if all.wanted.Load() == 0 {
		all.free.Add(1)
		if all.wanted.Load() == 0 {
			return
		}
		all.mu.Lock()
	} else {
		all.mu.Lock()
		all.waiting.Charge(t.who, t.work)
		all.free.Add(1)
	}
	all.give()
	all.mu.Unlock()
}
