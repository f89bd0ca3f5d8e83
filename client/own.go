package client

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Owned is a retained message that lasts as long as its client is connected.
type Owned struct {
	client  *Client
	topic   string
	ctx     context.Context // ends with Release, or with the client
	cancel  context.CancelFunc
	failure atomic.Pointer[error] // why the value could not be written again; nil after a success

	done       chan struct{} // closed when nothing more is sent for the value
	releaseErr error         // set before done is closed

	lock  chan struct{}   // capacity 1: held while writing, so that no older value follows a newer one
	value []byte          // the latest that may have been written, or nil; guarded by lock
	lost  <-chan struct{} // closed when the cluster may have deleted the value; guarded by lock
}

// Own retains a value that the cluster deletes when the client's connection ends, such as an agent's
// entry in a registry. The client writes it again after each reconnect, until Owned.Release or
// Client.Close is called. The context limits only this call. It needs machine level 8.
//
// An owned value is no lock: whoever may publish on the topic can replace it. Use Claim for that.
func (c *Client) Own(ctx context.Context, name string, value []byte) (*Owned, error) {
	o := &Owned{client: c, topic: name, done: make(chan struct{}), lock: make(chan struct{}, 1)}
	o.ctx, o.cancel = context.WithCancel(c.ctx)
	if err := c.withAgreement(ctx, o.register); err != nil {
		o.cancel()
		return nil, c.failed("own", name, err)
	}

	err := o.Set(ctx, value)
	if err != nil {
		o.cancel() // run deletes the value if it was written after all
	}
	go o.run()

	if err != nil {
		return nil, err
	}
	return o, nil
}

// register makes this the client's only owner of the topic. It waits for an earlier one that is
// being released, whose deletion would otherwise remove the new value.
func (o *Owned) register(ctx context.Context) error {
	for {
		found, taken := o.client.owned.LoadOrStore(o.topic, o)
		if !taken {
			return nil
		}

		earlier := found.(*Owned)
		if earlier.ctx.Err() == nil {
			return errors.New("the client owns this topic already; use Owned.Set")
		}
		if !pace.Await(ctx, earlier.done) {
			return ctx.Err()
		}
	}
}

// Set replaces the value. After ErrUncertain, the new value is the one that the client writes after
// a reconnect. After any other error, the old one stays.
func (o *Owned) Set(ctx context.Context, value []byte) error {
	if len(value) == 0 {
		return o.client.failed("own", o.topic, errors.New("the value is empty; use Owned.Release to delete it"))
	}
	return o.client.failed("own", o.topic, o.write(ctx, slices.Clone(value)))
}

// write publishes a value, or with nil the latest one.
func (o *Owned) write(ctx context.Context, value []byte) error {
	if !pace.Send(ctx, o.lock, struct{}{}) {
		return o.client.publicError(ctx.Err())
	}
	defer func() { <-o.lock }()

	if o.ctx.Err() != nil {
		return ErrClosed
	}
	if value == nil {
		value = o.value
	}

	publisher, err := o.client.getPublisher()
	if err != nil {
		return err
	}
	ended, err := publisher.ConnectionEnd(ctx)
	if err != nil {
		return o.client.publicError(err)
	}

	err = o.client.retainOwned(ctx, o.topic, value, Property{mqtt.UntilProperty, "connection"})
	if err == nil || errors.Is(err, ErrUncertain) {
		o.value = value
	}
	if err == nil {
		o.lost = ended
		o.failure.Store(nil)
	}
	return err
}

// retainOwned retains a message without an ID: on a new connection, a repetition must take effect.
func (c *Client) retainOwned(ctx context.Context, name string, value []byte, instruction Property) error {
	m := Message{Topic: name, Payload: value, QoS: 1, Retain: true, Properties: []Property{instruction}}
	sent, err := c.send(ctx, m, (*mqttclient.Publisher).SendAnyOrder)
	if err == nil {
		_, err = sent.Wait(ctx)
	}
	return err
}

// run writes the value again after each connection, and deletes it when it is released.
func (o *Owned) run() {
	for pace.Send(o.ctx, o.lock, struct{}{}) {
		lost := o.lost
		<-o.lock
		if !pace.Await(o.ctx, lost) || !o.renew() {
			break
		}
	}

	o.cancel()
	o.releaseErr = o.remove()
	o.client.owned.Delete(o.topic)
	close(o.done)
}

// renew tries to write the value until it succeeds. It returns false if the value is released, or
// the server has stopped.
func (o *Owned) renew() bool {
	backoff := pace.Backoff{Min: time.Second, Max: 15 * time.Second, Jitter: 0.5}
	for {
		err := o.write(o.ctx, nil)
		if err == nil || o.ctx.Err() != nil {
			return err == nil
		}

		o.failure.Store(&err)
		if errors.Is(err, ErrStopped) {
			return false
		}
		o.client.log.Warn("cannot write an owned value again", "topic", o.topic, "error", err)
		pace.Sleep(o.ctx, backoff.Next())
	}
}

// remove deletes the value, if the present connection has written what is retained on its topic.
func (o *Owned) remove() error {
	o.lock <- struct{}{}
	defer func() { <-o.lock }()
	if o.value == nil {
		return nil
	}
	return o.client.deleteOwned(o.topic, "mine")
}

// deleteOwned deletes an owned value if a condition holds. It fails only if the value stays.
func (c *Client) deleteOwned(name string, condition Condition) error {
	err := c.retainOwned(c.ctx, name, nil, Property{mqtt.IfProperty, string(condition)})
	replaced := errors.As(err, new(*ConflictError))
	if replaced || !errors.As(err, new(*ReasonError)) { // any other failure means that the connection ends
		return nil
	}
	return err
}

// Err returns why the value is missing, if the cluster has refused it after a reconnect. The client
// keeps trying. After Release or Client.Close, Err returns ErrClosed.
func (o *Owned) Err() error {
	failure := o.failure.Load()
	switch {
	case failure != nil && (o.ctx.Err() == nil || errors.Is(*failure, ErrStopped)):
		return *failure
	case o.ctx.Err() != nil:
		return ErrClosed
	}
	return nil
}

// Release deletes the value, unless another client has replaced it. That needs the permission to
// subscribe to its topic. If ctx ends first, the deletion goes on in the background.
func (o *Owned) Release(ctx context.Context) error {
	o.cancel()
	if !pace.Await(ctx, o.done) {
		return o.client.failed("release", o.topic, ctx.Err())
	}
	return o.client.failed("release", o.topic, o.releaseErr)
}
