package client

import (
	"context"
	"errors"
	"slices"
	"time"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// lookAgainAfter is the pause of a bid that waits for the deletion of its own earlier win.
const lookAgainAfter = 100 * time.Millisecond

// Bid is a won bid that lasts as long as its client is connected.
type Bid struct {
	client *Client
	topic  string
	value  []byte
	ctx    context.Context
	end    context.CancelCauseFunc

	// After OwnFirst has returned, only keep uses these.
	version       Place           // of the latest win
	connectionEnd <-chan struct{} // of the connection that has won

	done       chan struct{} // closed when nothing more is sent for the bid
	releaseErr error         // set before done is closed
}

// OwnFirst is like First, but the cluster deletes a won bid when the client's connection ends, so
// that another agent can take over from one that has died. The client bids again after each
// reconnect, until Bid.Release or Client.Close is called, or another client has won. The context
// limits only this call. It needs machine level 8.
//
// A bid is no lock: the winner may be the last to learn that it has ended. Use Claim for that.
func (c *Client) OwnFirst(ctx context.Context, name string, value []byte) (bid *Bid, won bool, err error) {
	b := &Bid{client: c, topic: name, value: slices.Clone(value), done: make(chan struct{})}
	err = c.withAgreement(ctx, b.place)
	if errors.As(err, new(*ConflictError)) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, c.failed("bid on", name, err)
	}

	b.ctx, b.end = context.WithCancelCause(c.ctx)
	go b.keep()
	return b, true, nil
}

// Context returns a context that ends when the bid is lost or released, or the client is closed.
// If another client has won, context.Cause returns a *ConflictError.
func (b *Bid) Context() context.Context { return b.ctx }

// Release deletes the bid, unless it was replaced. That needs the permission to publish on its
// topic. If ctx ends first, the deletion goes on in the background.
func (b *Bid) Release(ctx context.Context) error {
	b.end(ErrClosed)
	if !pace.Await(ctx, b.done) {
		return b.client.failed("release", b.topic, ctx.Err())
	}
	return b.client.failed("release", b.topic, b.releaseErr)
}

// place bids until the outcome is certain. A bid has no ID, since the win of an earlier attempt has
// ended with its connection.
func (b *Bid) place(ctx context.Context) error {
	m := Message{
		Topic:      topic.FirstPrefix + b.topic,
		Payload:    b.value,
		QoS:        1,
		Properties: []Property{{mqtt.UntilProperty, "connection"}},
	}
	for {
		pending, err := b.client.send(ctx, m, (*mqttclient.Publisher).SendAnyOrder)
		if err != nil {
			return err
		}

		version, err := pending.Wait(ctx)
		if err == nil {
			b.version = version
			b.connectionEnd = pending.sent.ConnectionEnd()
		}
		if !errors.Is(err, ErrUncertain) || !pace.Sleep(ctx, lookAgainAfter) {
			return err
		}
	}
}

// keep bids again after each connection, and deletes the bid when it is released.
func (b *Bid) keep() {
	defer close(b.done)

	for pace.Await(b.ctx, b.connectionEnd) && b.ctx.Err() == nil {
		// Release does not interrupt this, or a win could remain that nobody knows of.
		err := b.place(b.client.ctx)

		// The cluster deletes a connection's values one by one, so a bid can lose to its own earlier win.
		conflict, lost := errors.AsType[*ConflictError](err)
		if lost && conflict.Found.Index == b.version.Index {
			pace.Sleep(b.ctx, lookAgainAfter)
		} else if err != nil {
			b.end(b.client.failed("bid again on", b.topic, err))
		}
	}

	if !pace.Closed(b.connectionEnd) && b.client.ctx.Err() == nil {
		b.releaseErr = b.client.deleteOwned(b.topic, IfUnchanged("", b.version))
	}
}
