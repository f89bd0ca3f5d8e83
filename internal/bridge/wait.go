package bridge

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	// tick is how often a bridge's state is looked at, and how often a busy owner orders its place.
	tick = 50 * time.Millisecond
	// grace is how long an owner that stops waits for what is under way.
	grace = 2 * time.Second
)

// signal wakes one goroutine. Signals that it has not taken yet count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait waits for the signal, for at most d. It returns false if ctx has ended.
func (s signal) wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-s:
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool { return signal(nil).wait(ctx, d) }

// await waits until something holds. It returns false if ctx has ended.
func await(ctx context.Context, holds func() bool) bool {
	for ctx.Err() == nil && !holds() {
		sleep(ctx, tick)
	}
	return ctx.Err() == nil
}

// linger returns a context that ends with parent, or when the grace period after ctx is over.
func linger(ctx, parent context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(parent)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return later, func() { stop(); cancel() }
}

// backoff is a delay that doubles with each failure.
type backoff struct{ least, most, last time.Duration }

// next returns the next delay, less up to a quarter so that attempts spread out.
func (b *backoff) next() time.Duration {
	b.last = min(max(2*b.last, b.least), b.most)
	return b.last - rand.N(b.last/4)
}

func (b *backoff) reset() { b.last = 0 }
