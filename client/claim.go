package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Claim is a name that this program holds, such as a lock, a task or the role of leader. A name has
// at most one holder in the cluster.
type Claim struct {
	client   *Client
	name     string
	held     *mqttclient.Claim
	ctx      context.Context // ends with held.Context, or when Client.Close begins
	release  func()
	passedOn chan struct{} // closed after Release, when nothing more is done for the next in line

	released atomic.Bool
	resumed  atomic.Bool // another Claim has replaced this one
}

// Claim waits in line for a name until the program holds it. The context limits only the wait. The
// caller must call Claim.Release, also after the claim was lost. Hold does that, and resumes a
// lost claim.
//
// The claim is lost if the node stops, restarts or loses contact with the cluster. Then the name
// stays vacant for a while, so the program has at least 5 seconds after the end of the claim's
// context to stop its work. Claim.Release and Client.Close pass the name on at once, also after a
// loss, so call them only when the work has stopped.
func (c *Client) Claim(ctx context.Context, name string) (*Claim, error) {
	return c.acquire(ctx, name, c.drawnConfig())
}

func (c *Client) acquire(ctx context.Context, name string, config mqttclient.DialConfig) (*Claim, error) {
	config.Options.KeepAlive = mqttclient.ClaimKeepAlive
	return c.claim(ctx, name, func(ctx context.Context) (*mqttclient.Claim, error) {
		return mqttclient.Acquire(ctx, config, name, nil, func() {})
	})
}

// claim returns the claim that acquire gets, and has Close release it.
func (c *Client) claim(
	ctx context.Context, name string, acquire func(context.Context) (*mqttclient.Claim, error),
) (*Claim, error) {
	claim := &Claim{client: c, name: name, passedOn: make(chan struct{})}
	err := c.withAgreement(ctx, func(ctx context.Context) (err error) {
		claim.held, err = acquire(ctx)
		return err
	})
	if err != nil {
		return nil, c.failed("claim", name, err)
	}

	var cancel context.CancelFunc
	claim.ctx, cancel = context.WithCancel(claim.held.Context)

	// Close waits for handlers before it releases claims, and a handler may work under this one.
	stop := context.AfterFunc(c.ctx, cancel)
	claim.release = sync.OnceFunc(func() {
		stop()
		claim.released.Store(true)
		claim.held.Release()

		// A node that has lost a claim is often slow to answer, and the program may have many.
		go func() {
			if !claim.resumed.Load() {
				claim.held.HandOver()
			}
			c.claims.Delete(claim)
			close(claim.passedOn)
		}()
	})

	c.claims.Store(claim, nil)
	if c.ctx.Err() != nil { // Close may have missed this claim
		claim.Release()
		return nil, ErrClosed
	}
	return claim, nil
}

// Context returns a context that ends when the claim is lost or released, or the client is closed.
// Do the claimed work under it.
func (c *Claim) Context() context.Context { return c.ctx }

// Token returns a number that is greater than that of every earlier holder. Pass it to other
// systems, so that they can refuse a holder who was frozen and has not noticed the loss yet.
func (c *Claim) Token() uint64 { return c.held.Token }

// IfHeld returns a condition that holds as long as this claim does.
func (c *Claim) IfHeld() Condition {
	return Condition(fmt.Sprintf("claim %d %s", c.held.Token, c.name))
}

// Publish publishes a message with the condition IfHeld, at QoS 1 or more. If the claim has ended by
// then, nobody gets the message, and the error is a *ConflictError.
func (c *Claim) Publish(ctx context.Context, m Message) (Place, error) {
	m.If = append([]Condition{c.IfHeld()}, m.If...)
	m.QoS = max(m.QoS, 1)

	at, err := c.client.Publish(ctx, m)
	c.noteConflict(err)
	return at, err
}

// Resume replaces a lost claim with a new one, which has a new token. Call it when the work has
// stopped. While the name is vacant, the program gets it back ahead of the line, on any node; that
// needs machine level 8. Otherwise it waits in line. A claim that is still held returns itself.
//
// The caller must release the new claim or, after an error, the lost one.
func (c *Claim) Resume(ctx context.Context) (*Claim, error) {
	switch {
	case c.released.Load():
		return nil, ErrClosed
	case c.ctx.Err() == nil:
		return c, nil
	}

	next, err := c.client.claim(ctx, c.name, c.held.Resume)
	if err != nil {
		return nil, err
	}
	c.resumed.Store(true)
	c.Release()
	return next, nil
}

// Release ends the claim's context, and passes the name to the next in line. It may be called more
// than once.
//
// A lost claim is passed on in the background. That needs machine level 8, and a node that is back
// in the cluster within 5 seconds. Otherwise the name stays vacant until its lease ends.
func (c *Claim) Release() { c.release() }

// Hold waits in line for a name, calls work while the program holds it, and releases it. The
// context of work ends with ctx, or when the claim is lost. Work must then stop and return an error,
// such as that of its context. After a loss, Hold resumes the claim and calls work again.
//
// Hold returns nil when work does. It also returns an error that work has had without a loss.
func (c *Client) Hold(ctx context.Context, name string, work func(context.Context, *Claim) error) error {
	return c.hold(ctx, name, c.drawnConfig(), work)
}

// HoldAs is like Hold, but chooses the client id of the claim's connection, which others see in
// $foxmq/holder/NAME. If another connection takes that id, HoldAs fails with the code 0x8E. An
// embedded client puts $foxmq/client/ before it.
func (c *Client) HoldAs(ctx context.Context, name, id string, work func(context.Context, *Claim) error) error {
	if err := checkName("holder's id", id); err != nil {
		return err
	}
	if id == c.chosenID {
		return errors.New("foxmq: a claim has its own connection, so its id must differ from DialOptions.ClientID")
	}
	if c.remote == nil {
		id = topic.ClientPrefix + id
	}
	return c.hold(ctx, name, c.dialConfig(id), work)
}

func (c *Client) hold(
	ctx context.Context, name string, config mqttclient.DialConfig, work func(context.Context, *Claim) error,
) error {
	claim, err := c.acquire(ctx, name, config)
	if err != nil {
		return err
	}
	defer func() { claim.Release() }()

	for {
		err := claim.run(ctx, work)
		if err == nil || ctx.Err() != nil || claim.ctx.Err() == nil {
			return err
		}

		next, err := claim.Resume(ctx)
		if err != nil {
			return err
		}
		claim = next
	}
}

// run calls work with a context that also ends with the claim.
func (c *Claim) run(ctx context.Context, work func(context.Context, *Claim) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()

	err := work(ctx, c)
	c.noteConflict(err)
	return err
}

// noteConflict ends the claim if the error says that IfHeld has failed. The claim's own connection
// may be the last to notice a loss.
func (c *Claim) noteConflict(err error) {
	if conflict, ok := errors.AsType[*ConflictError](err); ok && conflict.Condition == c.IfHeld() {
		c.held.Lose()
	}
}
