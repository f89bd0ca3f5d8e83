package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// lazyContext is a context with a time-out that costs next to nothing until it is used. Most hooks never
// use theirs. The time-out starts with the first use.
type lazyContext struct {
	parent  context.Context
	timeout time.Duration

	mu    sync.Mutex
	inner atomic.Pointer[cancelable] // nil until the first use; written with mu held
}

type cancelable struct {
	context.Context
	cancel context.CancelFunc
}

// known returns the underlying context, and creates it at the first call.
func (l *lazyContext) known() *cancelable {
	if c := l.inner.Load(); c != nil {
		return c
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.inner.Load()
	if c == nil {
		c = &cancelable{}
		c.Context, c.cancel = context.WithTimeout(l.parent, l.timeout)
		l.inner.Store(c)
	}
	return c
}

// forget cancels the context, and reports whether it was used. A used context must not serve another call.
func (l *lazyContext) forget() (used bool) {
	c := l.inner.Load()
	if c != nil {
		c.cancel()
	}
	return c != nil
}

// Deadline implements context.Context.
func (l *lazyContext) Deadline() (time.Time, bool) { return l.known().Deadline() }

// Done implements context.Context.
func (l *lazyContext) Done() <-chan struct{} { return l.known().Done() }

// Err implements context.Context.
func (l *lazyContext) Err() error { return l.known().Err() }

// Value implements context.Context.
func (l *lazyContext) Value(key any) any { return l.parent.Value(key) }
