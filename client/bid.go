package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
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

	sending sync.Mutex // held while a bid is handed to the publisher
	sent    bool       // guarded by sending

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
// only this call; after ErrUncertain, a win is released. It needs machine level 8, and the
// permission to publish on the topic.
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

// Release deletes the bid, unless it was replaced. If ctx ends first, the deletion goes on in the
// background.
func (b *Bid) Release(ctx context.Context) error {
	b.withdraw(ErrClosed)
	if !pace.Await(ctx, b.done) {
		return b.client.failed("release", b.topic, ctx.Err())
	}
	return b.client.failed("release", b.topic, b.releaseErr)
}

// awaitWin bids in the background, so that a win is also released if its caller has left.
func (b *Bid) awaitWin(ctx context.Context) error {
	// A bid whose caller has left may still win for a moment, and this one must not lose to it.
	if earlier, ok := b.client.ending.Load(b.topic); ok {
		pace.Await(ctx, earlier.(*Bid).done)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	go b.keep()

	select {
	case <-b.won:
		return nil
	case <-b.ctx.Done():
		return context.Cause(b.ctx)
	case <-ctx.Done():
	}

	b.withdraw(ctx.Err())
	b.sending.Lock()
	defer b.sending.Unlock()
	if b.sent {
		return fmt.Errorf("%w: %w", ErrUncertain, ctx.Err())
	}
	return ctx.Err()
}

// withdraw ends a bid for which keep has been started.
func (b *Bid) withdraw(cause error) {
	b.end(cause)
	if pace.Closed(b.done) {
		return
	}

	b.client.ending.Store(b.topic, b)
	go func() {
		<-b.done
		b.client.ending.CompareAndDelete(b.topic, b)
	}()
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
	b.sending.Lock()
	pending, err := b.client.send(b.ctx, b.message, (*mqttclient.Publisher).SendAnyOrder)
	b.sent = b.sent || err == nil
	b.sending.Unlock()
	if err != nil {
		return err
	}

	// Release does not interrupt this, or a win could remain that nobody knows of.
	version, err := pending.Wait(b.client.ctx)
	if err == nil {
		b.noteWin(version, pending.sent.ConnectionEnd())
		return nil
	}

	if errors.Is(err, ErrUncertain) {
		b.mayHaveWon = true
	} else if err := b.confirmLoss(err); err != nil {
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

// confirmLoss returns a bid's refusal, or nil if the bid has lost to its own earlier win. The
// cluster deletes an ended connection's values one by one.
func (b *Bid) confirmLoss(refusal error) error {
	if !b.mayHaveWon || !errors.As(refusal, new(*ConflictError)) {
		return refusal
	}

	winner, err := b.client.Get(b.ctx, b.topic)
	if err != nil {
		return err
	}
	if winner.Payload == nil || bytes.Equal(winner.CorrelationData, b.message.CorrelationData) {
		return nil
	}
	return refusal
}
