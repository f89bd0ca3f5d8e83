package client

import (
	"context"
	"io"
	"sync"
)

// maxUnwritten is how many bytes may be buffered before output.append blocks.
const maxUnwritten = 1 << 20

// output collects packets and writes many of them with one call.
type output struct {
	mu     sync.Mutex
	change sync.Cond // uses mu; signals any change of buf, last or closed
	buf    []byte    // guarded by mu
	last   bool      // finish was called; guarded by mu
	closed bool      // guarded by mu
}

func (o *output) init() {
	o.change.L = &o.mu
}

// append calls f to encode a packet into the buffer, and reports whether it did. It waits while the
// buffer is full, until ctx ends.
func (o *output) append(ctx context.Context, f func([]byte) []byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) > maxUnwritten && !o.closed {
		stop := context.AfterFunc(ctx, o.wake)
		defer stop()
	}
	for len(o.buf) > maxUnwritten && !o.closed {
		if ctx.Err() != nil {
			return false
		}
		o.change.Wait()
	}
	return o.add(f)
}

func (o *output) wake() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.change.Broadcast()
}

// appendNow adds a packet even if the buffer is full. It is for acknowledgements and pings, which
// are small and must not block the reading goroutine.
func (o *output) appendNow(f func([]byte) []byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.add(f)
}

// add calls f to encode a packet into the buffer, unless the output is finished or closed. The
// caller holds mu.
func (o *output) add(f func([]byte) []byte) bool {
	if o.closed || o.last {
		return false
	}
	if len(o.buf) == 0 {
		o.change.Broadcast()
	}
	o.buf = f(o.buf)
	return true
}

// finish makes the output refuse further packets. The method run returns once the earlier packets
// are written.
func (o *output) finish() {
	o.mu.Lock()
	o.last = true
	o.change.Broadcast()
	o.mu.Unlock()
}

func (o *output) close() {
	o.mu.Lock()
	o.closed = true
	o.change.Broadcast()
	o.mu.Unlock()
}

// run writes until the output is finished or closed or a write fails.
func (o *output) run(w io.Writer) error {
	var spare []byte
	for {
		o.mu.Lock()
		for len(o.buf) == 0 && !o.last && !o.closed {
			o.change.Wait()
		}
		if o.closed {
			o.mu.Unlock()
			return ErrClosed
		}
		buf := o.buf
		o.buf = spare[:0]
		o.change.Broadcast()
		o.mu.Unlock()
		if len(buf) == 0 {
			return ErrClosed
		}
		if _, err := w.Write(buf); err != nil {
			return err
		}
		spare = buf
	}
}
