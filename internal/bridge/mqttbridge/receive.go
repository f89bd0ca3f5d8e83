package mqttbridge

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// quietTime is how long catchUp waits for the broker to send more.
const quietTime = 250 * time.Millisecond

// delivery is a message from the broker that the bridge has not acknowledged yet.
type delivery struct {
	connector.Incoming
	packetID uint16
	dup      bool
	position string // in the remote cluster's stream; "" if unknown
}

// arrive queues a received message. It runs on the client's reading goroutine.
func (c *conn) arrive(ctx context.Context, p *mqtt.Publish) {
	if len(c.bridge.In) == 0 {
		return // it is for a subscription of earlier settings, and nothing would drain the queue
	}
	c.arrived.Add(1)
	m := connector.Message{
		Topic: p.Topic, Payload: bytes.Clone(p.Payload), Properties: bytes.Clone(p.Forward),
		Expiry: p.Expiry, HasExpiry: p.HasExpiry, QoS: p.QoS, Retain: p.Retain,
	}
	in := connector.Incoming{Message: m, From: match(c.bridge.In, p.Topic), Name: p.Topic, Stored: c.replay.stored(p)}
	in.Renewed = in.Stored && c.renewing.Load()
	in.Tracked = c.tracks(p)
	if p.HasExpiry || p.QoS == 0 {
		in.Received = time.Now()
	}

	// A broker may deliver without the prefix $queue/ or $exclusive/, and what follows $queue/
	// differs between brokers.
	for _, from := range c.bridge.In {
		if in.From < 0 && (topic.IsQueue(from.Name) || strings.HasPrefix(from.Name, "$exclusive/")) {
			in.Invalid = fmt.Errorf("no rule matches the topic; use $share/GROUP/FILTER instead of %.60q", from.Name)
		}
	}

	if p.QoS == 0 && c.passOn(delivery{Incoming: in}) {
		c.acknowledged.Add(1)
		return
	}

	if p.QoS > 0 {
		c.confirmed.Add(1)
	}
	c.queueing.Store(true)
	defer c.queueing.Store(false)
	d := delivery{Incoming: in, packetID: p.PacketID, dup: p.Dup}
	c.queue.Put(ctx, d, len(p.Topic)+len(p.Payload)+len(p.Forward))
}

// passOn offers a message to the inbox ahead of the queue, which stands still during a stall.
func (c *conn) passOn(d delivery) (passed bool) {
	passer := c.passer.Load()
	if passer == nil || connector.Passed(d.Properties, c.bridge.Cluster) {
		return false
	}

	if c.wantsPositions() {
		d.takePosition()
	}
	d.Cluster = c.cluster()
	return (*passer).PassOn(&d.Incoming)
}

// match returns the slice index of the first filter that matches, or -1.
func match(filters []connector.From, name string) int {
	return slices.IndexFunc(filters, func(from connector.From) bool {
		_, filter, ok := topic.Parse(from.Name)
		return ok && topic.Match(filter, name)
	})
}

func (c *conn) Receive(ctx context.Context, inbox connector.Inbox) error {
	if passer, ok := inbox.(connector.Passer); ok {
		c.passer.Store(&passer)
	}

	// No earlier: a clean bridge skips what is ordered before it has noted the connection, and so
	// would skip a reply to the birth. With a birth, Traits.Watches makes sure that Receive runs.
	if c.announced != nil {
		c.inBackground(func() { c.announce(ctx) })
	}

	if len(c.bridge.In) == 0 {
		pace.Await(ctx, c.client.Done())
		return cmp.Or(c.lost(), ctx.Err())
	}

	offsets, err := inbox.Offsets(ctx)
	if err != nil {
		return err
	}
	seen := deduplicator{c.bridge.ID(), offsets}
	mirror, mirrors := inbox.(connector.Mirror)
	mirrors = mirrors && mirror.Begin()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(c.bridge.Guarded(func() error {
		return c.queue.Drain(ctx, func(batch []delivery) error { return c.take(ctx, inbox, mirrors, seen, batch) })
	}))
	group.Go(c.bridge.Guarded(func() error {
		if mirrors {
			if err := c.syncRetained(ctx, mirror); err != nil {
				return cmp.Or(c.lost(), err)
			}
		}
		if err := c.syncFilters(ctx); err != nil {
			return cmp.Or(c.lost(), err)
		}
		pace.Await(ctx, c.client.Done())
		return c.lost()
	}))
	return group.Wait()
}

// take passes a batch to the inbox, and then acknowledges it. It leaves out duplicates and messages
// that have been in this cluster before. If `mirrors` is set, the inbox gets the broker's stored
// retained messages even if they have been here, to compare them with ours.
func (c *conn) take(
	ctx context.Context, inbox connector.Inbox, mirrors bool, seen deduplicator, batch []delivery,
) error {
	var messages []connector.Incoming
	cluster := c.cluster()
	positions := c.wantsPositions()
	for _, d := range batch {
		if positions {
			d.takePosition()
		}
		// Without a rule, the inbox only counts the message as lost, which QoS 0 does not need.
		matters := d.From >= 0 || d.Invalid != nil || d.QoS > 0
		if matters && (mirrors && d.Stored || !connector.Passed(d.Properties, c.bridge.Cluster)) && seen.admit(&d) {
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

// cluster returns the broker's cluster ID if its CONNACK had one, or "".
func (c *conn) cluster() string {
	return c.client.Connack().UserProperties.Get(connector.ClusterProperty)
}

// catchUp waits until the broker has had the chance to send more messages: all that have arrived so
// far are acknowledged, and after that quietTime and one round trip have passed.
func (c *conn) catchUp(ctx context.Context) error {
	for arrived, done := c.arrived.Load(), false; !done; {
		done = c.acknowledged.Load() >= arrived
		if err := c.sleep(ctx, quietTime); err != nil {
			return err
		}
	}
	return c.ping(ctx)
}

// buckets is the number of the deduplicator's buckets. It exceeds the bridge's Receive Maximum, so
// messages in flight do not share one.
const buckets = 1024

// deduplicator recognises messages that a broker sends again because their acknowledgements were
// lost. They have the DUP flag and their original packet ID [MQTT-4.4.0-1].
//
// The packet ID selects a bucket. For each bucket the replicated state keeps an offset (see
// connector.Incoming.Source), which is updated atomically with the import of a message. Here an
// offset is a pair: the number of messages that the bucket has had, and a hash of the last one. The
// pair also serves as the message's ID.
type deduplicator struct {
	bridge  string
	offsets map[string]connector.Offset
}

// admit gives a message its ID. It returns false if the message is certainly a duplicate of one
// that the cluster has imported.
func (dedup deduplicator) admit(d *delivery) bool {
	if d.QoS == 0 {
		return true
	}
	bucket, hash := strconv.Itoa(int(d.packetID%buckets)), dedup.hash(d)
	id := dedup.offsets[bucket]
	if !d.dup || id[1] != hash {
		id = connector.Offset{id[0] + 1, hash}
		d.Source = bucket
		d.Offset = id
		dedup.offsets[bucket] = id
	} else if d.position != "" || dedup.countsUp(d.packetID) {
		// No new message has the position of an old one. But a lower position proves nothing: retained
		// messages, those of shared subscriptions and those of a restored cluster can have one.
		return false
	}
	d.Identify(fmt.Sprintf("in-%d-%016x", id[0], id[1]))
	return true
}

// countsUp reports whether the broker assigns increasing packet IDs. Such a broker overwrites a
// bucket before it reuses an ID, so an equal hash proves a duplicate. Other brokers take the lowest
// free ID, which never exceeds the number of buckets. They may reuse an ID for a new message with
// the same content, which must not be dropped.
func (dedup deduplicator) countsUp(packetID uint16) bool {
	return packetID > buckets || uint16(dedup.offsets["1"][1]) > buckets
}

// hash hashes a message's position, topic and payload, and puts the packet ID in the low 16 bits. It
// omits properties, which a broker may reorder.
func (dedup deduplicator) hash(d *delivery) uint64 {
	h := sha256.New()
	fmt.Fprintf(h, "%s%s %s\x00", d.position, dedup.bridge, d.Topic)
	h.Write(d.Payload)
	return binary.BigEndian.Uint64(h.Sum(nil))<<16 | uint64(d.packetID)
}
