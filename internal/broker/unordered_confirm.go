package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A client expects every message that is published after its SUBACK, or after the CONNACK that resumes
// its session. So these wait until the other nodes have confirmed its filters, a second at most.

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

// sendAnswer sends SUBACK or UNSUBACK, now or after the confirmation. It does not block.
func (r *request) sendAnswer(p mqtt.Packet) {
	c := r.client
	var confirmed <-chan struct{}
	if r.announces {
		confirmed = c.broker.config.Mesh.Confirmation()
	}

	u := c.unordered.Load()
	delayed := u != nil && u.delayAnswer(p, confirmed)
	if !delayed {
		c.outbox.sendControl(p)
	}
}

// delayAnswer keeps an answer back if it must wait, and reports whether it did. The client's messages
// wait too, since retained ones must follow SUBACK.
func (u *unorderedClient) delayAnswer(p mqtt.Packet, confirmed <-chan struct{}) bool {
	c, o := u.client, &u.client.outbox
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
		c.helpers.Go(func() { u.sendDelayed(a) })
	}
	return true
}

// sendDelayed sends the waiting answers, of which head is the oldest, until none is left.
func (u *unorderedClient) sendDelayed(head delayedAnswer) {
	for more := true; more; {
		u.client.awaitConfirmation(head.confirmed)
		u.client.outbox.sendControl(head.packet)
		head, more = u.nextDelayed()
	}
}

// nextDelayed removes the oldest answer, and returns the one after it.
func (u *unorderedClient) nextDelayed() (next delayedAnswer, more bool) {
	o, waiting := &u.client.outbox, &u.answers.waiting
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

// awaitConfirmation waits until the channel, which may be nil, is closed or the connection ends.
func (c *client) awaitConfirmation(confirmed <-chan struct{}) {
	if confirmed == nil {
		return
	}
	select {
	case <-confirmed:
	case <-c.ctx.Done():
	}
}

// resumeUnordered indexes the subscriptions of a client that is about to be admitted, and delays its
// writer, and so its CONNACK, until they are confirmed.
func (d *dispatcher) resumeUnordered(c *client) {
	if !d.indexClient(c, d.broker.unordered.list()) {
		return
	}
	confirmed := d.broker.config.Mesh.Confirmation()

	o := &c.outbox
	o.mu.Lock()
	defer o.mu.Unlock()
	if confirmed == nil || o.phase != connecting || o.writing {
		return
	}

	o.writing = true
	o.blocked = true
	c.helpers.Go(func() {
		c.awaitConfirmation(confirmed)
		o.write()
	})
}
