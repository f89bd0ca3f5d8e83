package mqttbridge

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// quietTime is how long a broker gets to send what it has.
const quietTime = 250 * time.Millisecond

// delivery is a message that is not acknowledged yet.
type delivery struct {
	connector.Incoming
	packetID uint16
	dup      bool
}

// arrive runs on the client's reader.
func (c *conn) arrive(ctx context.Context, p *mqtt.Publish) {
	if len(c.bridge.In) == 0 {
		return // left over from earlier settings, and nobody drains the queue
	}
	c.arrived.Add(1)
	m := connector.Message{
		Topic: p.Topic, Payload: bytes.Clone(p.Payload), Properties: bytes.Clone(p.Forward),
		Expiry: p.Expiry, HasExpiry: p.HasExpiry, QoS: p.QoS, Retain: p.Retain,
	}
	in := connector.Incoming{Message: m, From: match(c.bridge.In, p.Topic), Name: p.Topic, Stored: c.replay.stored(p)}
	c.queue.Put(ctx, delivery{in, p.PacketID, p.Dup}, len(p.Topic)+len(p.Payload)+len(p.Forward))
}

// match returns the position of the first filter that matches, or -1.
func match(filters []connector.From, name string) int {
	return slices.IndexFunc(filters, func(from connector.From) bool {
		_, filter, ok := topic.Parse(from.Name)
		return ok && topic.Match(filter, name)
	})
}

func (c *conn) Receive(ctx context.Context, inbox connector.Inbox) error {
	offsets, err := inbox.Offsets(ctx)
	if err != nil {
		return err
	}
	seen := recent{c.bridge.ID(), offsets}
	mirror, mirrors := inbox.(connector.Mirror)
	mirrors = mirrors && mirror.Begin()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return c.queue.Drain(ctx, func(batch []delivery) error { return c.take(ctx, inbox, mirrors, seen, batch) })
	})
	group.Go(func() error {
		if mirrors {
			if err := c.refresh(ctx, mirror); err != nil {
				return cmp.Or(c.lost(), err)
			}
		}
		if err := c.settle(ctx); err != nil {
			return cmp.Or(c.lost(), err)
		}
		select {
		case <-c.client.Done():
		case <-ctx.Done():
		}
		return c.lost()
	})
	return group.Wait()
}

// take has a batch ordered, and then acknowledges it. A mirror also gets the stored messages that came from here.
func (c *conn) take(ctx context.Context, inbox connector.Inbox, mirrors bool, seen recent, batch []delivery) error {
	var messages []connector.Incoming
	cluster := c.cluster()
	for _, d := range batch {
		if d.From >= 0 && (mirrors && d.Stored || !connector.Passed(d.Properties, c.bridge.Cluster)) && seen.admit(&d) {
			d.Cluster = cluster
			messages = append(messages, d.Incoming)
		}
	}
	if messages != nil {
		if err := inbox.Take(ctx, messages); err != nil {
			return err
		}
	}
	for _, d := range batch {
		c.client.Ack(d.packetID, d.QoS)
	}
	c.acknowledged.Add(uint64(len(batch)))
	return nil
}

// cluster returns the broker's ID if it is a cluster that has told it.
func (c *conn) cluster() string {
	for name, value := range c.client.Connack().UserProperties.All() {
		if name == connector.ClusterProperty {
			return value
		}
	}
	return ""
}

// catchUp returns when the broker has had the chance to send more: what has arrived so far is acknowledged, and the quiet
// time and a round trip have passed since.
func (c *conn) catchUp(ctx context.Context) error {
	for arrived, done := c.arrived.Load(), false; !done; {
		done = c.acknowledged.Load() >= arrived
		select {
		case <-time.After(quietTime):
		case <-c.client.Done():
			return c.lost()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return c.ping(ctx)
}
