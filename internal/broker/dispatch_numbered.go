package broker

import (
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// sendTo queues a delivery that the state machine has addressed to one connection, if that is on
// this node.
func (d *dispatcher) sendTo(effect *effect.Effect, now int64) {
	c := d.clientOf(effect)
	if c == nil || d.wasPassed(c, effect.Delivery) {
		return
	}
	if d.lazy != nil && effect.Delivery.QoS == 0 {
		d.skipped = true
		return
	}

	c.outbox.crowded.Store(effect.Delivery.Crowded)

	e := d.deliveryEntry(c, effect.Delivery, now)
	e.Free = e.Numbered || d.replay
	if !d.replay {
		e.Message.applied = now
	}
	if !c.shouldQueueOnce(&e, effect.Delivery, d.replayed) {
		return
	}

	if !e.Free {
		e.Message.body = d.broker.queued.shareLarge(e.Message.message)
	}
	d.push(c, &e)
	d.broker.queued.unref(e.Message.body)
}

func (d *dispatcher) deliveryEntry(c *client, delivery *effect.Delivery, now int64) session.Entry[outgoing] {
	m := delivery.Message

	// No subscription can ask for a direct message's sender.
	sender := delivery.Sender || m.Direct && c.wantsSenders.Load()
	e := entry(outgoing{message: m, extras: d.extrasOf(delivery, sender)}, delivery.QoS)
	d.setExpiry(&e, delivery.Time, now)
	e.Retain = delivery.Retain
	e.Number = delivery.Number
	e.Numbered = delivery.QoS > 0
	return e
}

// shouldQueueOnce is shouldQueue for a delivery that the client may have got early.
func (c *client) shouldQueueOnce(e *session.Entry[outgoing], delivery *effect.Delivery, got *earlyReplay) bool {
	if got.has(delivery) {
		e.Withheld = e.Numbered
		return e.Withheld
	}
	return c.shouldQueue(e, delivery.Position.Index)
}

// shouldQueue reports whether to queue the entry. The state machine numbers some deliveries and
// expects a report when each is done, so these are queued unless they go back to a group. If the
// client must not get one, it is marked Withheld, and reported as done at the queue's head.
func (c *client) shouldQueue(e *session.Entry[outgoing], index uint64) bool {
	if e.Received {
		return true
	}

	why, withheld := c.outbox.withholds(e, index, "")
	switch {
	case !withheld:
		return true
	case why == loss.ReadDenied && c.givesBack(e):
		return false
	}

	c.outbox.recordWithheld(why, e)
	e.Withheld = e.Numbered
	return e.Withheld
}
