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
	// While messages are published, all of them together use one part in usualShare of the processors' time. Readers that would
	// never catch up with that use one part in laggingShare.
	usualShare   = 50
	laggingShare = 2
	// Sending happens on other goroutines, so its time is estimated. For a lasting session it includes ordering.
	sendMessage   = 1500 * time.Nanosecond
	sendByte      = time.Nanosecond
	lastingFactor = 4
	// scanBytes is how much is scanned at once, and joinBytes how much at most when a reader becomes live.
	scanBytes = 24 << 10
	joinBytes = 128 << 10
	// longestScan bounds the time that a scan counts, since the process may have been suspended.
	longestScan = 500 * time.Microsecond
	// shortestRest is the resolution of timers. Shorter rests add up.
	shortestRest = time.Millisecond
	// idleAfter is how long nothing must be published until readers do not rest.
	idleAfter = 100 * time.Millisecond
)

// readers limits what the readers of the history use together.
type readers struct {
	count     atomic.Int64
	bytes     atomic.Int64 // of the messages that they hold or have queued
	published atomic.Int64 // dispatcher.published as of the last batch

	mu    sync.Mutex // held during a scan and the rest before it; guards the following
	free  time.Time  // when the next scan may begin
	seen  int64      // published at the last scan
	moved time.Time  // when that last changed
}

// pacedScan scans when the readers have rested enough.
func (h *historian) pacedScan() {
	r := &h.client.broker.readers
	r.mu.Lock()
	defer r.mu.Unlock()
	if rest := time.Until(r.free); rest > shortestRest {
		sleep(h.client.ctx, rest)
	}
	began, messages, bytes := time.Now(), len(h.batch), h.bytes
	h.reader.Batch = scanBytes
	h.scan()
	sending := time.Duration(len(h.batch)-messages)*sendMessage + time.Duration(h.bytes-bytes)*sendByte
	if h.client.lasting {
		sending *= lastingFactor
	}
	r.charge(began, (min(time.Since(began), longestScan)+sending)/time.Duration(runtime.GOMAXPROCS(0)), &h.lag)
}

// charge sets the rest after a scan, whose work would keep all processors busy for a time. The caller holds mu.
func (r *readers) charge(began time.Time, work time.Duration, l *lag) {
	if published := r.published.Load(); published != r.seen {
		r.seen, r.moved = published, began
	}
	share := time.Duration(usualShare)
	if l.update(r.seen) {
		share = laggingShare
	}
	if began.Sub(r.moved) < idleAfter {
		r.free = began.Add(max(0, r.free.Sub(began)) + work*share)
	}
}

// lag tells whether a reader scans at least twice as many messages as are published.
type lag struct {
	published int64 // at the last update
	scanned   int64 // since then
	owed      int64 // how many more it should have scanned
}

// maxOwed keeps a client that has paused from getting laggingShare for long.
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
