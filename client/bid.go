package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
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
	client  *Client
	topic   string
	message Message // its CorrelationData tells this bid's wins from those of others
	ctx     context.Context
	end     context.CancelCauseFunc
	sent    atomic.Bool

	// Only keep uses these.
	version       Place           // of the latest win
	connectionEnd <-chan struct{} // of the connection that has won; nil before the first win
	mayHaveWon    bool            // on an earlier connection

	won        chan struct{} // closed at the first win
	done       chan struct{} // closed when nothing more is sent for the bid
	releaseErr error         // set before done is closed
}

// OwnFirst is like First, but the cluster deletes a won bid when the client's connection ends, so
// that another agent can take over from one that has died. The client bids again after each
// reconnect, until Bid.Release or Client.Close is called, or such a bid fails. The context limits
// only this call; after ErrUncertain, a win is released. It needs machine level 8.
//
// A bid is no lock: the winner may be the last to learn that it has ended. Use Claim for that.
func (c *Client) OwnFirst(ctx context.Context, name string, value []byte) (bid *Bid, won bool, err error) {
	b := &Bid{client: c, topic: name, won: make(chan struct{}), done: make(chan struct{})}
	b.message = Message{
		Topic:           topic.FirstPrefix + name,
		Payload:         slices.Clone(value),
		QoS:             1,
		CorrelationData: []byte(rand.Text()),
		Properties:      []Property{{mqtt.UntilProperty, "connection"}},
	}
	b.ctx, b.end = context.WithCancelCause(context.Background())

	err = c.withAgreement(ctx, b.awaitWin)
	if err == nil {
		return b, true, nil
	}

	b.end(err)
	if errors.As(err, new(*ConflictError)) {
		return nil, false, nil
	}
	return nil, false, c.failed("bid on", name, err)
}

// Context returns a context that ends when the client stops bidding. Its cause is ErrClosed after
// Release or Client.Close, and a *ConflictError if another client has won during a reconnect.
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

// awaitWin bids in the background, so that a win is also released if its caller has left.
func (b *Bid) awaitWin(ctx context.Context) error {
	go b.keep()

	select {
	case <-b.won:
		return nil
	case <-b.ctx.Done():
		return context.Cause(b.ctx)
	case <-ctx.Done():
	}

	if b.sent.Load() {
		return fmt.Errorf("%w: %w", ErrUncertain, ctx.Err())
	}
	return ctx.Err()
}

// keep bids on each connection, and deletes the bid when it is released.
func (b *Bid) keep() {
	defer close(b.done)
	defer context.AfterFunc(b.client.ctx, func() { b.end(ErrClosed) })()

	for b.ctx.Err() == nil {
		if b.isHeld() {
			pace.Await(b.ctx, b.connectionEnd)
		} else if err := b.place(); err != nil {
			b.end(b.client.failed("bid on", b.topic, err))
		}
	}

	if b.isHeld() && b.client.ctx.Err() == nil {
		b.releaseErr = b.client.deleteOwned(b.topic, IfUnchanged("", b.version))
	}
}

func (b *Bid) isHeld() bool { return b.connectionEnd != nil && !pace.Closed(b.connectionEnd) }

// place bids once. It returns nil after a win, and if another attempt may win. The message has no
// Once, since the win of an earlier attempt has ended with its connection.
func (b *Bid) place() error {
	pending, err := b.client.send(b.ctx, b.message, (*mqttclient.Publisher).SendAnyOrder)
	if err != nil {
		return err
	}
	b.sent.Store(true)

	// Release does not interrupt this, or a win could remain that nobody knows of.
	version, err := pending.Wait(b.client.ctx)
	if err == nil {
		b.noteWin(version, pending.sent.ConnectionEnd())
		return nil
	}

	if errors.Is(err, ErrUncertain) {
		b.mayHaveWon = true
	} else if !errors.As(err, new(*ConflictError)) || b.hasRival() {
		return err
	}
	pace.Sleep(b.ctx, lookAgainAfter)
	return nil
}

func (b *Bid) noteWin(version Place, connectionEnd <-chan struct{}) {
	if b.connectionEnd == nil {
		close(b.won)
	}
	b.version = version
	b.connectionEnd = connectionEnd
	b.mayHaveWon = true
}

// hasRival reports whether a conflict is with another bid. The cluster deletes an ended connection's
// values one by one, so a bid can also lose to its own earlier win.
func (b *Bid) hasRival() bool {
	if !b.mayHaveWon {
		return true
	}

	winner, err := b.client.Get(b.ctx, b.topic)
	return err != nil || winner.Payload != nil && !bytes.Equal(winner.CorrelationData, b.message.CorrelationData)
}
