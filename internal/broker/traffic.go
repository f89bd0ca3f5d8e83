package broker

import "sync/atomic"

// rateWindow is the length of a measuring window, in ns: 4.3 s. A rate covers the previous window and the current one so far.
const rateWindow = 1 << 32

// traffic counts what a client sends, or is sent. One goroutine at a time adds to it, and any may read it.
type traffic struct {
	messages, bytes atomic.Uint64
	window          atomic.Int64  // number of the window with the last message
	before, earlier atomic.Uint64 // the message count at the start of that window, and of the window before it
}

// add counts messages at a time of the broker's clock.
func (t *traffic) add(n uint64, now int64) {
	if window := now / rateWindow; window != t.window.Load() {
		t.earlier.Store(t.base(window))
		t.before.Store(t.messages.Load())
		t.window.Store(window)
	}
	t.messages.Add(n)
}

// countRead counts bytes from the client. It also advances the rate window, so that counting each message needs no clock reading.
func (c *client) countRead(bytes int) {
	c.broker.counters.bytesReceived.Add(uint64(bytes))
	c.received.bytes.Add(uint64(bytes))
	c.received.add(0, c.broker.elapsed())
}

// base returns how many messages there had been when the window before this one began.
func (t *traffic) base(window int64) uint64 {
	switch age := window - t.window.Load(); {
	case age <= 0:
		return t.earlier.Load()
	case age == 1:
		return t.before.Load()
	}
	return t.messages.Load()
}

// Traffic is what a client has sent, or was sent.
type Traffic struct {
	Messages, Bytes uint64
	Rate            float64 // messages per second, over the last few seconds
}

func (t *traffic) read(since, now int64) Traffic {
	base := t.base(now / rateWindow)
	messages, span := t.messages.Load(), max(second, min(now-since, rateWindow+now%rateWindow))
	return Traffic{messages, t.bytes.Load(), float64(messages-base) * float64(second) / float64(span)}
}
