package hookcall

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// LazyContext is a context with a time-out that starts at the context's first use. Until then it costs almost nothing, and most hooks never
// use their context.
type LazyContext struct {
	Parent  context.Context
	Timeout time.Duration

	mu    sync.Mutex
	inner atomic.Pointer[cancelable] // nil until the first use; written with mu held
}

type cancelable struct {
	context.Context
	cancel context.CancelFunc
}

// get returns the underlying context, and creates it at the first call.
func (l *LazyContext) get() *cancelable {
	if c := l.inner.Load(); c != nil {
		return c
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.inner.Load()
	if c == nil {
		c = &cancelable{}
		c.Context, c.cancel = context.WithTimeout(l.Parent, l.Timeout)
		l.inner.Store(c)
	}
	return c
}

// Cancel ends the context if it was used.
func (l *LazyContext) Cancel() {
	if c := l.inner.Load(); c != nil {
		c.cancel()
	}
}

// Used reports whether the context was used. A used context must not be passed to another hook call.
func (l *LazyContext) Used() bool { return l.inner.Load() != nil }

// Deadline implements context.Context.
func (l *LazyContext) Deadline() (time.Time, bool) { return l.get().Deadline() }

// Done implements context.Context.
func (l *LazyContext) Done() <-chan struct{} { return l.get().Done() }

// Err implements context.Context.
func (l *LazyContext) Err() error { return l.get().Err() }

// Value implements context.Context.
func (l *LazyContext) Value(key any) any { return l.Parent.Value(key) }
