package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// ClaimKeepAlive is the usual keep alive of a connection that holds a claim, in seconds. By default
// the lease is twice the keep alive.
const ClaimKeepAlive = 5

// Claim is a name that a connection holds.
type Claim struct {
	Token uint64
	// Context ends when the claim is lost or released. Its cause says why.
	Context context.Context
	// Grace is how long the holder may take to stop its work after Context has ended, if the lease
	// is the default one.
	Grace time.Duration

	filter string
	conn   *Client
	end    context.CancelCauseFunc
	pings  sync.WaitGroup
}

// Acquire waits in line until this client holds the name, or ctx ends. If the connection is lost
// meanwhile, it gets in line again. The properties are those of the SUBSCRIBE. The function
// onWaiting is called when the client has to wait. The caller must release the claim, also after it
// was lost.
func Acquire(
	ctx context.Context, link Link, name string, properties mqtt.UserProperties, onWaiting func(),
) (c *Claim, err error) {
	if name == "" || !topic.ValidName(topic.ClaimPrefix+name) {
		return nil, fmt.Errorf("claim %.100q: want a name such as leader or task/7, without + and #", name)
	}
	err = link.attempt(ctx, func() (inLine bool, err error) {
		c, inLine, err = acquire(ctx, &link, name, properties, onWaiting)
		return inLine, err
	})
	return c, err
}

// acquire waits in line on one connection. The result inLine is true if the SUBSCRIBE was granted.
func acquire(
	ctx context.Context, link *Link, name string, properties mqtt.UserProperties, onWaiting func(),
) (_ *Claim, inLine bool, err error) {
	c, held := &Claim{filter: topic.ClaimPrefix + name}, make(chan uint64, 1)
	o := link.Options
	o.Agreement = true
	o.OnMessage = func(p *mqtt.Publish) {
		var notice struct{ Token uint64 } // 0 while the client waits
		switch {
		case p.Topic != c.filter || json.Unmarshal(p.Payload, &notice) != nil:
		case notice.Token == 0:
			onWaiting()
		case len(held) == 0:
			held <- notice.Token
		}
	}
	c.conn, err = link.connect(ctx, &o)
	if err != nil {
		return nil, false, err
	}
	c.Context, c.end = context.WithCancelCause(context.Background())
	c.Grace = c.conn.interval() / 2
	c.pings.Go(func() { c.end(c.watch()) })
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(c.Context, stop)
	err = c.conn.SubscribeTo(waiting, &mqtt.Subscribe{
		Subscriptions:  []mqtt.Subscription{{Filter: c.filter}},
		UserProperties: properties,
	})
	inLine = err == nil
	if inLine {
		c.Token, _ = pace.Receive(waiting, held, nil)
	}
	if waiting.Err() != nil || c.Context.Err() != nil {
		err = cmp.Or(ctx.Err(), context.Cause(c.Context))
	}
	if err != nil {
		c.end(err)
		c.Release()
		return nil, inLine, err
	}
	return c, true, nil
}

// watch pings the server until the claim can no longer be trusted, and returns the reason. Its
// deadline is one keep alive after the last answered ping was sent. The default lease is two keep
// alives, so the holder has time to stop its work. The connection stays open, because closing it
// would pass the name to the next holder at once.
func (c *Claim) watch() error {
	interval := c.conn.interval()
	for confirmed := time.Now(); ; {
		sent := time.Now()
		ctx, cancel := context.WithDeadline(c.Context, confirmed.Add(interval))
		err := c.conn.Ping(ctx)
		cancel()
		if err != nil {
			return cmp.Or(c.conn.Err(), errSilent)
		}
		confirmed = sent
		select {
		case <-time.After(time.Until(sent.Add(interval / 4))):
		case <-c.conn.Done():
		case <-c.Context.Done():
		}
	}
}

// Release ends the context and gives the name up. If the claim was still held, it waits briefly for
// the cluster to order the release.
func (c *Claim) Release() {
	held := c.Context.Err() == nil
	c.end(ErrClosed)
	c.pings.Wait()
	if held {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = c.conn.Unsubscribe(ctx, c.filter) // the end of the connection releases the name too
	}
	c.conn.leave()
}
