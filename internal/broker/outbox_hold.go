package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
)

// hold stops the client's messages, but not its control packets, until endHold.
func (o *outbox) hold() {
	o.whileConnected(func() { o.session.Hold() })
}

// holdAtUnsent is hold, and returns the number from which no delivery has been sent. It reports false
// if the client is not connected.
func (o *outbox) holdAtUnsent() (unsent uint64, held bool) {
	o.whileConnected(func() {
		o.session.Hold()
		unsent = o.session.Unsent()
		held = true
	})
	return unsent, held
}

// endHold undoes one hold, and wakes the writer.
func (o *outbox) endHold() {
	o.whileConnected(func() {
		o.session.EndHold()
		o.wakeWriter()
	})
}

// holdWindow is the time after the first delayed answer in which further ones hold the client's messages
// too. Without it, a client that keeps subscribing would get none.
const holdWindow = 250 * time.Millisecond

// delayedAnswers are a client's SUBACKs that wait for a confirmation, and the answers behind them.
// A goroutine runs while there are any.
type delayedAnswers struct {
	waiting container.FIFO[delayedAnswer]
	bytes   int   // counts against controlLimit
	since   int64 // when waiting was last empty, as a value of Broker.elapsed
}

type delayedAnswer struct {
	packet    mqtt.Packet
	size      int
	confirmed <-chan struct{} // nil if it waits only for earlier answers
	holds     bool            // the client's messages wait for it
}

// delayAnswer keeps an answer back if it must wait, and reports whether it did. The client's messages
// wait too, since retained ones must follow SUBACK.
func (o *outbox) delayAnswer(p mqtt.Packet, confirmed <-chan struct{}) bool {
	c := o.client
	u := c.unordered.Load()
	if u == nil {
		return false
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	first := u.answers.waiting.Len() == 0
	if o.phase != connected || first && confirmed == nil {
		return false
	}

	now := c.broker.elapsed()
	if first {
		u.answers.since = now
	}
	a := delayedAnswer{
		packet:    p,
		size:      len(p.Append(nil, c.version)) + entryOverhead,
		confirmed: confirmed,
		holds:     time.Duration(now-u.answers.since) < holdWindow,
	}
	if a.holds {
		o.session.Hold()
	}

	u.answers.waiting.Push(a)
	u.answers.bytes += a.size
	if first {
		c.goHelper(func() { o.sendDelayed(a) })
	}
	return true
}

// sendDelayed sends the waiting answers, of which head is the oldest, until none is left.
func (o *outbox) sendDelayed(head delayedAnswer) {
	for more := true; more; {
		o.client.awaitConfirmation(head.confirmed)
		o.sendControl(head.packet)
		head, more = o.nextDelayed()
	}
}

// nextDelayed removes the oldest answer, and returns the one after it.
func (o *outbox) nextDelayed() (next delayedAnswer, more bool) {
	u := o.client.unordered.Load()
	waiting := &u.answers.waiting
	o.whileConnected(func() {
		if waiting.First().holds {
			o.session.EndHold()
			o.wakeWriter()
		}
		u.answers.bytes -= waiting.First().size
		waiting.Pop()
		o.change.Broadcast()

		more = waiting.Len() > 0
		if more {
			next = *waiting.First()
		}
	})
	return next, more
}

// delayedBytes returns the size of the answers that wait. The caller holds mu.
func (o *outbox) delayedBytes() int {
	if u := o.client.unordered.Load(); u != nil {
		return u.answers.bytes
	}
	return 0
}
