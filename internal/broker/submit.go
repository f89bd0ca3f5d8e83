package broker

import (
	"context"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// submitOne submits a postponed command. It gives up on a CONNECT when its client has left, and on a publish after its deadline,
// which is then answered with 0x97 (docs/semantics.md, "Publishing"). It gives up on other commands only when the broker stops.
func (c *client) submitOne(p postponed) {
	if !c.announced.Load() {
		return // its CONNECT has been given up, so nothing else would have an effect
	}
	ctx, from := c.broker.quit, c.from
	switch {
	case p.token.Owner == &c.handshake:
		ctx, from = c.ctx, c.handshake.entrance
	case !p.deadline.IsZero():
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, p.deadline)
		defer cancel()
	}
	if c.broker.config.Stream.Submit(ctx, from, p.cmd, p.token) != nil {
		c.giveUpOn(p)
	}
}

// giveUpOn handles a command that was not submitted.
func (c *client) giveUpOn(p postponed) {
	switch {
	case p.token.Owner == &c.handshake:
		c.announced.Store(false)
	case !p.deadline.IsZero():
		c.publisher.concluded()
		c.broker.counters.refusedPublishes.Add(1)
		traceRefused(p.token, mqtt.QuotaExceeded)
		c.publisher.settle(p.token, mqtt.QuotaExceeded)
		c.outbox.acknowledge(p.token, mqtt.QuotaExceeded)
		c.outbox.wake()
	}
}

// awaitBacklog blocks the reader until the backlog holds at most the given bytes. For 0 it waits until the backlog is empty.
func (c *client) awaitBacklog(bytes int) {
	if c.backlog.exceeds(bytes) {
		c.outbox.wake()
		c.source.turn.End()
		c.backlog.await(bytes)
	}
}
