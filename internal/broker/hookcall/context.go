package hookcall

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// LazyContext is a context with a time-out that starts at the context's first use. Until then it
// costs almost nothing, and most hooks never use their context.
type LazyContext struct {
	Parent  context.Context
	Timeout time.Duration

	start sync.Once
	inner atomic.Pointer[cancelable] // nil until the first use
}

type cancelable struct {
	context.Context
	cancel context.CancelFunc
}

// get returns the underlying context, and creates it at the first call.
func (l *LazyContext) get() *cancelable {
	l.start.Do(func() {
		ctx, cancel := context.WithTimeout(l.Parent, l.Timeout)
		l.inner.Store(&cancelable{ctx, cancel})
	})
	return l.inner.Load()
}

// Cancel ends the context if it was used.
func (l *LazyContext) Cancel() {
	if c := l.inner.Load(); c != nil {
		c.cancel()
	}
}

// Used reports whether the context was used. A used context must not be passed to another
// hook call.
func (l *LazyContext) Used() bool { return l.inner.Load() != nil }

// Deadline implements context.Context.
func (l *LazyContext) Deadline() (time.Time, bool) { return l.get().Deadline() }

// Done implements context.Context.
func (l *LazyContext) Done() <-chan struct{} { return l.get().Done() }

// Err implements context.Context.
func (l *LazyContext) Err() error { return l.get().Err() }

// Value implements context.Context.
func (l *LazyContext) Value(key any) any { return l.Parent.Value(key) }
