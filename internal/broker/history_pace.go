package broker

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxReaders is how many clients may read a node's history at a time.
	maxReaders = 1024
	// While the stream moves, all of them together scan for one part in scanShare of the processors' time. Sending costs
	// several times as much.
	scanShare = 100
	// turnBytes is how much is scanned in a turn, and joinBytes how much at most when a reader becomes live.
	turnBytes = 24 << 10
	joinBytes = 128 << 10
	// longestRest bounds the rest after a scan, which may only have been long because the process was suspended.
	longestRest = 20 * time.Millisecond
	// idleAfter is how long the stream has to stand still until readers do not rest.
	idleAfter = 100 * time.Millisecond
)

// readers limits what the readers of the history use together.
type readers struct {
	count atomic.Int64
	bytes atomic.Int64 // of the messages that they hold or have queued

	mu    sync.Mutex // held during a turn; guards the following
	free  time.Time  // when the next turn may begin
	index uint64     // of the stream at the last turn
	moved time.Time  // when that last changed
}

// turn runs scan when it is the caller's turn. Index is the end of the stream.
func (r *readers) turn(ctx context.Context, index uint64, scan func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sleep(ctx, time.Until(r.free))
	began := time.Now()
	if index != r.index {
		r.index, r.moved = index, began
	}
	if scan(); began.Sub(r.moved) < idleAfter {
		r.free = began.Add(min(time.Since(began)*scanShare/time.Duration(runtime.GOMAXPROCS(0)), longestRest))
	}
}

// sleep waits for a time, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
}

// awaitEmpty waits until the writer has taken all of the queue, for a time at most, and reports whether it has.
func (o *outbox) awaitEmpty(within time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	late := false
	defer time.AfterFunc(within, func() { o.whileConnected(func() { late = true; o.change.Broadcast() }) }).Stop()
	for o.phase == connected && !o.session.Empty() && !late {
		o.change.Wait()
	}
	return o.phase == connected && o.session.Empty()
}
