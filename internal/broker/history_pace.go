package broker

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// While messages are being published, all history readers together get 1/usualShare of the processor time. Readers that would
	// never catch up at that rate get 1/laggingShare.
	usualShare   = 50
	laggingShare = 2
	// While the node is idle between two messages, they get 1/spareShare in addition.
	spareShare = 8
	// lookSpare is how often a waiting reader checks whether the node is idle.
	lookSpare = 2 * time.Millisecond
	// Sending happens on other goroutines, so its cost is estimated. A persistent session costs more, since its messages must be
	// ordered.
	sendMessage   = 1500 * time.Nanosecond
	sendByte      = time.Nanosecond
	lastingFactor = 4
	// scanBytes is how much is scanned at once, and joinBytes how much at most when a reader becomes live.
	scanBytes = 24 << 10
	joinBytes = 128 << 10
	// longestScan limits the time that is charged for a scan, since the process may have been suspended during it.
	longestScan = 500 * time.Microsecond
	// shortestRest is the resolution of timers. Shorter waits are skipped, and add up.
	shortestRest = time.Millisecond
	// idleAfter is how long after the last publish the readers stop being slowed down.
	idleAfter = 100 * time.Millisecond
)

// readers limits the processor time of all history readers of a node. The zero value is ready to use.
type readers struct {
	published atomic.Int64 // the number of messages that were ordered so far; the broker sets it after each batch
	progress  progress

	mu    sync.Mutex // held during a scan and the wait before it; guards the following fields
	usual budget
	spare budget
	seen  int64     // Published at the last scan
	moved time.Time // when seen last changed
}

// budget spaces scans.
type budget struct{ free time.Time } // when the next one may begin

// rest returns how long the next scan has to wait.
func (b *budget) rest(now time.Time) time.Duration {
	if rest := b.free.Sub(now); rest > shortestRest {
		return rest
	}
	return 0
}

// spend puts off the scan after the one that began then.
func (b *budget) spend(began time.Time, d time.Duration) {
	b.free = began.Add(max(0, b.free.Sub(began)) + d)
}

// choose returns the budget that allows a scan now, or else nil and how long to wait. The caller holds mu.
func (r *readers) choose(now time.Time, idle bool) (*budget, time.Duration) {
	switch usual, spare := r.usual.rest(now), r.spare.rest(now); {
	case usual == 0:
		return &r.usual, 0
	case !idle:
		return nil, min(usual, lookSpare)
	case spare > 0:
		return nil, min(usual, spare)
	}
	return &r.spare, 0
}

// pacedScan scans the history as soon as the throttle allows it.
func (h *historian) pacedScan() {
	c := h.client
	r := &c.broker.readers
	c.userQuota.scanning.Lock()
	defer c.userQuota.scanning.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	var from *budget
	for rest := time.Duration(0); from == nil; from, rest = r.choose(time.Now(), c.broker.config.State.Idle()) {
		if sleep(c.ctx, rest); c.ctx.Err() != nil {
			return
		}
	}
	began, messages, bytes := time.Now(), len(h.batch), h.bytes
	h.reader.Batch = scanBytes
	h.scan()
	sending := time.Duration(len(h.batch)-messages)*sendMessage + time.Duration(h.bytes-bytes)*sendByte
	if c.lasting {
		sending *= lastingFactor
	}
	r.charge(from, began, (min(time.Since(began), longestScan)+sending)/time.Duration(runtime.GOMAXPROCS(0)), &h.lag)
}

// charge adds the cost of a scan to a budget. Work is how long the scan would have kept all processors busy. The caller holds mu.
func (r *readers) charge(from *budget, began time.Time, work time.Duration, l *lag) {
	if published := r.published.Load(); published != r.seen {
		r.seen, r.moved = published, began
	}
	share := time.Duration(usualShare)
	if lags := l.update(r.seen); from == &r.spare {
		share = spareShare
	} else if lags {
		share = laggingShare
	}
	if began.Sub(r.moved) < idleAfter {
		from.spend(began, work*share)
	}
}

// lag tracks whether a reader falls behind. To catch up, it should scan at least twice as many messages as are published.
type lag struct {
	published int64 // Throttle.Published at the last update
	scanned   int64 // messages scanned since the last update
	owed      int64 // how many more messages it should have scanned
}

// maxOwed keeps a client that has paused for a long time from getting laggingShare for as long.
const maxOwed = 20_000

// update reports whether the reader lags.
func (l *lag) update(published int64) bool {
	*l = lag{published: published, owed: min(max(0, l.owed+2*(published-l.published)-l.scanned), maxOwed)}
	return l.owed > 0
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

// awaitEmpty waits until the writer has taken everything from the queue, and reports whether that happened within the given time.
// If written is set, the writer must also have finished writing.
func (o *outbox) awaitEmpty(within time.Duration, written bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	late := false
	defer time.AfterFunc(within, func() { o.whileConnected(func() { late = true; o.change.Broadcast() }) }).Stop()
	empty := func() bool { return o.session.Empty() && (!written || !o.writing) }
	for o.phase == connected && !empty() && !late {
		o.change.Wait()
	}
	return o.phase == connected && empty()
}
