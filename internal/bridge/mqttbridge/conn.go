package mqttbridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

var errTimeout = errors.New("no answer from the broker within the timeout")

// conn is a connection to the broker. Every node that runs the bridge uses the same client ID, so
// the broker closes the previous node's connection.
type conn struct {
	settings *Settings
	bridge   connector.Bridge
	server   uint8 // see session.Server
	wire     net.Conn
	client   *client.Client
	session  session
	added    []connector.From // the filters that were granted on this connection
	refused  []connector.From // and those that were refused on it
	replay   replay
	queue    *connector.Queue[delivery]
	stop     context.CancelFunc // unblocks the client's reading goroutine if the queue is full
	pinging  sync.Mutex         // held until the answer comes, so that one ping is sent at a time

	// For late.go: whether CONNECT had the bit, a copy of session.Late, and whether the replay is a renewal's.
	bridgeBit bool
	late      atomic.Pointer[[]connector.From]
	renewing  atomic.Bool

	roundBytes int    // see conn.roundRoom; only Send uses it
	chains     uint64 // how many Send has begun
	chainBroke bool   // in the last round

	incoming, outgoing transfer
	sending            atomic.Int64 // the bytes of the round that is under way

	// A reply to the birth must find the subscriptions, and the birth precedes the backlog.
	subscribed pace.Signal   // the broker has answered for each filter, now or earlier in the session
	announced  chan struct{} // closed when the birth has been sent; nil if there is none

	arrived, acknowledged atomic.Uint64 // numbers of messages received from the broker, and acknowledged to it

	// For watchQuorum: the number of PUBACKs and received messages at QoS 1 or 2, which need a quorum,
	// and whether the reading goroutine is waiting for room in the queue.
	confirmed atomic.Uint64
	queueing  atomic.Bool

	passer atomic.Pointer[connector.Passer] // the inbox, once Receive has one that passes messages on

	background sync.WaitGroup
}

// open logs in. After an error, the connection is closed.
func (c *conn) open(ctx context.Context, lease connector.Lease, o client.Options) error {
	life, stop := context.WithCancel(context.Background())
	c.stop = stop

	// After a panic no later message may be acknowledged, or it would overtake that one.
	var crash error
	o.OnMessage = func(p *mqtt.Publish) {
		if crash == nil {
			crash = c.bridge.Guard(p.Topic, func() error { c.arrive(life, p); return nil })
		}
	}
	o.OnPacket = c.incoming.finish
	if err := c.connect(ctx, measuredConn{lease.Guard(c.wire), &c.incoming}, o); err != nil {
		stop()
		c.wire.Close()
		return err
	}

	if err := c.awaitQuorum(ctx); err != nil {
		c.Close()
		return err
	}

	// Nothing drains the queue before Receive runs, and a full queue would block the SUBACK. So
	// subscribe here only if no message can precede a SUBACK: neither one queued in the session,
	// nor a retained message for an earlier filter. Otherwise Receive subscribes.
	rules := len(c.bridge.In)
	if rules == 0 || rules == 1 && !c.client.Connack().SessionPresent {
		if err := c.subscribe(ctx, false); err != nil {
			c.Close()
			return err
		}
	}

	if c.settings.Birth != nil {
		c.announced = make(chan struct{})
	}
	if len(c.settings.URLs) > 1 && c.mayBeFoxMQ() {
		c.inBackground(func() { c.watchQuorum(life) })
	}
	if c.settings.stretch > 0 {
		c.inBackground(func() { c.watchStretch(life) })
	}
	return nil
}

// inBackground runs f on a goroutine for which Close waits.
func (c *conn) inBackground(f func()) {
	c.background.Go(func() {
		_ = c.bridge.Guard("", func() error { f(); return nil }) // a panic ends the connection
	})
}

func (c *conn) Committed() connector.RecordID { return connector.RecordID{} }

func (c *conn) Close() {
	stretch := c.nextStretch()
	c.stop()
	c.leave()
	c.background.Wait()
	c.storeStretch(stretch)
}

// ping waits for a PINGRESP, which shows that the broker has read everything sent before.
func (c *conn) ping(ctx context.Context) error {
	c.pinging.Lock()
	defer c.pinging.Unlock()
	ctx, cancel := c.settings.withTimeout(ctx)
	defer cancel()
	return c.client.Ping(ctx)
}

// sleep waits for d. It returns an error early if the connection or ctx ends.
func (c *conn) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-c.client.Done():
		return c.lost()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lost returns why the connection has ended, or nil.
func (c *conn) lost() error {
	if err := c.client.Err(); err != nil {
		return fmt.Errorf("connection to the broker lost: %w", err)
	}
	return nil
}
