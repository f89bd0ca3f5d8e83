// Package pace decides how long to wait: between attempts (Backoff), to keep to a rate (Meter),
// or until something happens (Signal, Sleep, Await). For a plain rate with a burst, use a Limiter
// of golang.org/x/time/rate.
//
// A Signal is safe for concurrent use; a Backoff and a Meter are not.
package pace

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Backoff computes the pauses between attempts. The pause begins at Min, which must be above 0, and
// doubles up to Max.
type Backoff struct {
	Min, Max time.Duration
	// Jitter is the largest fraction, from 0 to 1, by which a pause is shortened at random. It
	// spreads out the retries of callers that failed at the same moment.
	Jitter float64

	step time.Duration // the next pause before jitter; 0 means Min
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	step := min(max(b.step, b.Min), b.Max)
	b.step = min(2*step, b.Max)
	return step - rand.N(time.Duration(float64(step)*b.Jitter)+1)
}

// Reset returns to the shortest pause.
func (b *Backoff) Reset() { b.step = 0 }

// SkipToMax makes the next pause the longest.
func (b *Backoff) SkipToMax() { b.step = b.Max }

// AtMax reports whether the next pause is the longest.
func (b *Backoff) AtMax() bool { return max(b.step, b.Min) >= b.Max }

// Meter measures how far a caller is ahead of a rate, by the generic cell rate algorithm (ITU-T
// I.371, annex A). Unlike a rate.Limiter it takes 8 bytes, has a usable zero value, and accepts a
// cost of any size, even after the action is done.
//
// Times are nanoseconds on one clock, and must not be negative.
type Meter struct {
	due int64 // the time at which the caller is back within the rate
}

// Spend adds the time that an action takes at the allowed rate, and returns how long the caller
// must now wait.
func (m *Meter) Spend(now int64, cost time.Duration) time.Duration {
	m.due = max(m.due, now) + int64(cost)
	return m.Debt(now)
}

// Debt returns how long the caller must wait to be back within the rate. To allow bursts, subtract
// a burst's cost from the result.
func (m *Meter) Debt(now int64) time.Duration { return time.Duration(max(0, m.due-now)) }

// Signal wakes one goroutine. Raising it several times before it is received has the same effect as
// raising it once.
type Signal chan struct{}

// NewSignal returns a Signal that has not been raised.
func NewSignal() Signal { return make(Signal, 1) }

// Raise wakes the waiting goroutine, or else the next one that waits. It never blocks.
func (s Signal) Raise() { TrySend(s, struct{}{}) }

// Wait waits for the signal, for at most d. It returns false if ctx has ended.
func (s Signal) Wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-s:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// LazySignal is a Signal that is allocated only when its one receiver first waits. The zero value
// is ready to use.
type LazySignal struct{ made atomic.Pointer[Signal] }

// Raise wakes the receiver. It never blocks.
func (l *LazySignal) Raise() {
	if s := l.made.Load(); s != nil {
		s.Raise()
	}
}

// Signal returns the Signal to wait for. It is raised at first, since earlier calls of Raise were
// not recorded.
func (l *LazySignal) Signal() Signal {
	if l.made.Load() == nil {
		l.made.Store(new(NewSignal()))
		l.Raise()
	}
	return *l.made.Load()
}

// Sleep waits for d, or until ctx ends. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool { return Signal(nil).Wait(ctx, d) }

// Next returns the time until the clock shows a multiple of the period: more than 1/16 of the
// period, and at most 17/16. Tasks that wait that long wake an idle process together, and waking
// costs more than their work. A task that works for a whole period skips the next.
func Next(period time.Duration) time.Duration {
	now := time.Now()
	return now.Add(period / 16).Truncate(period).Add(period).Sub(now)
}

// Closed reports whether a channel is closed, without waiting. Nothing may be sent on the channel.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// TrySend sends a value on a channel unless that would mean waiting, and reports whether it did.
func TrySend[T any](c chan<- T, value T) bool {
	select {
	case c <- value:
		return true
	default:
		return false
	}
}

// Send sends a value on a channel. It returns false if ctx ends first.
func Send[T any](ctx context.Context, c chan<- T, value T) bool {
	select {
	case c <- value:
		return true
	case <-ctx.Done():
		return false
	}
}

// Await waits until a channel delivers a value or is closed. It returns false if ctx ends first.
func Await[T any](ctx context.Context, c <-chan T) bool {
	_, err := Receive(ctx, c, context.Canceled)
	return err == nil
}

// Receive returns the next value of a channel. If ctx ends first, it returns the error given
// as ended.
func Receive[T any](ctx context.Context, c <-chan T, ended error) (value T, err error) {
	select {
	case value = <-c:
		return value, nil
	case <-ctx.Done():
		return value, ended
	}
}

// Parallel calls f for all items at once, each in its own goroutine, and waits until all calls
// have returned.
func Parallel[T any](items []T, f func(i int, item T)) {
	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() { f(i, item) })
	}
	calls.Wait()
}
