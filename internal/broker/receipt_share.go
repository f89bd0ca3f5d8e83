package broker

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/replica"
)

// receiptWait is how long a request for a receipt waits while its user has used up its share of PoolReceipts.
const receiptWait = 20 * time.Second

// issueInTurn issues a receipt as soon as the user's share allows it.
func (c *client) issueInTurn(issuer *receipt.Issuer, q receipt.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.ctx, receiptWait)
	defer cancel()
	if !c.await(ctx, PoolReceipts, 1) {
		return nil, receipt.ErrTimeout
	}
	defer c.charge(PoolReceipts, -1)
	return issuer.Issue(c.ctx, q, c.permitReceipt)
}

// pushFromReader queues an entry on the apply goroutine, because only that goroutine may add to the queueTotal.
func (c *client) pushFromReader(e session.Entry[outgoing]) error {
	return c.broker.config.State.Do(func(*replica.Machine) {
		c.outbox.push(&e)
		c.broker.queued.publish()
		c.outbox.wake()
	})
}
