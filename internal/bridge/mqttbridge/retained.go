package mqttbridge

import (
	"context"
	"errors"
	"hash/maphash"
	"math"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// The messages queued in the session count as received once a round trip brings fewer than
	// backlogWindow (Mosquitto's default limit of messages in flight), or after backlogRounds
	// round trips.
	backlogWindow = 20
	backlogRounds = 20
	// maxProbes bounds the topics that conn.probe subscribes to at a time. Cloud brokers allow
	// about 50 filters per connection.
	maxProbes = 32
	// maxProbeBytes bounds each of these topics, so that all of them fit into the stored session
	// (command.MaxBridgeNote), even as escaped JSON.
	maxProbeBytes = 512
)

// syncRetained fetches the broker's retained messages. A persistent session alone would miss some
// changes to them during an outage, because brokers queue no messages at QoS 0, and only a limited
// number at QoS 1.
func (c *conn) syncRetained(ctx context.Context, mirror connector.Mirror) error {
	strays := without(c.session.Filters, c.bridge.In)
	if c.client.Connack().SessionPresent {
		if err := c.awaitBacklog(ctx); err != nil {
			return err
		}
		c.replay.end()
		mirror.Begin()

		// Forget the filters of retained messages, so that fetch subscribes to them again.
		c.session.Filters = slices.DeleteFunc(c.session.Filters, func(from connector.From) bool {
			at := slices.Index(c.bridge.In, from)
			return at >= 0 && mirror.Retains(at)
		})
	}
	if err := c.fetch(ctx, false); err != nil {
		return err
	}
	if err := c.renewLate(ctx); err != nil {
		return err
	}

	var asked []string
	// If the session still has subscriptions of probe, probing may have ended the last connection,
	// so it is skipped this time.
	if !slices.ContainsFunc(strays, func(from connector.From) bool { return from.QoS == probeMark }) {
		skip := func(name string) bool { return len(name) > maxProbeBytes || match(c.session.Filters, name) < 0 }
		for names := range slices.Chunk(slices.DeleteFunc(mirror.Unconfirmed(), skip), maxProbes) {
			answered, err := c.probe(ctx, names)
			if err != nil {
				return err
			}
			asked = append(asked, answered...)
		}
	}
	return mirror.Finish(ctx, asked, c.cluster())
}

// awaitBacklog waits for the messages queued in the session. Otherwise queued messages with the
// retain flag would be mistaken for the retained messages that the broker sends after a SUBSCRIBE.
func (c *conn) awaitBacklog(ctx context.Context) error {
	for round, before := 0, uint64(0); round < backlogRounds; round++ {
		err := c.catchUp(ctx)
		now := c.arrived.Load()
		if err != nil || now-before < backlogWindow {
			return err
		}
		before = now
	}
	return nil
}

// awaitReplay waits until the retained messages that replay.expect has announced have arrived.
func (c *conn) awaitReplay(ctx context.Context) error {
	for !c.replay.over() {
		if err := c.catchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// probeMark is an invalid QoS that marks the temporary subscriptions of probe in the stored
// session, so that the next connection can remove them.
const probeMark = 3

// probe subscribes briefly to exact topics to get their retained messages, and returns the topics
// granted. Silence after a wildcard filter does not prove a message gone: Mosquitto drops messages
// that overflow its queue, and some cloud brokers send none for wildcards.
func (c *conn) probe(ctx context.Context, names []string) (asked []string, _ error) {
	var probes, filters []connector.From // a topic that equals a filter of the bridge keeps that filter's options
	for _, name := range names {
		if at := slices.IndexFunc(c.bridge.In, func(from connector.From) bool { return from.Name == name }); at >= 0 {
			filters = append(filters, c.bridge.In[at])
		} else {
			probes = append(probes, connector.From{Name: name, QoS: probeMark})
		}
	}
	probing := c.session
	probing.Filters = slices.Concat(probing.Filters, probes)
	if err := c.storeSession(ctx, probing); err != nil {
		return nil, err
	}
	filters = append(filters, probes...)
	c.replay.expect(filters)
	err := c.request(ctx, filters, func(ctx context.Context, from connector.From) error {
		s := mqtt.Subscription{Filter: from.Name, RetainAsPublished: c.settings.v5()}
		if from.QoS != probeMark {
			s.QoS, s.NoLocal = from.QoS, c.settings.v5()
		}
		err := c.subscribeWith(ctx, s)
		if err == nil {
			asked = append(asked, from.Name)
		}
		return err
	})
	if err == nil {
		err = c.awaitReplay(ctx)
	}
	if err == nil {
		err = c.request(ctx, probes, func(ctx context.Context, from connector.From) error {
			return c.client.Unsubscribe(ctx, from.Name)
		})
	}
	if err != nil {
		return nil, err
	}
	return asked, c.storeSession(ctx, c.session)
}

// request calls send for each filter, and ignores refusals.
func (c *conn) request(
	ctx context.Context, filters []connector.From, send func(context.Context, connector.From) error,
) error {
	ctx, cancel := c.settings.withTimeout(ctx)
	defer cancel()
	for _, from := range filters {
		err := send(ctx, from)
		if _, refused := errors.AsType[*client.RefusedError](err); err != nil && !refused {
			return err
		}
	}
	return nil
}

// maxReplayTopics bounds the topics in replay.first. It equals the most retained messages that a
// cluster keeps.
const maxReplayTopics = 1 << 20

// replay tells the retained messages that a broker sends after a SUBSCRIBE ("stored" ones) from new
// publishes. A bridge gets the retain flag on both, and MQTT does not mark the last stored one. But
// there is one stored message per topic, and it comes first. So each topic's first message with the
// retain flag counts as stored, from a SUBSCRIBE until no new topics appear.
type replay struct {
	mu      sync.Mutex
	filters []connector.From        // empty: no replay is under way
	first   map[uint64]firstMessage // by the hash of the topic
	grown   bool                    // a new topic has appeared since the last call of over
}

// firstMessage is the first retained message that has arrived on a topic.
type firstMessage struct {
	payload uint64 // hash of the payload
	copies  int    // how often it has arrived; math.MaxInt32 once another message has followed
}

var seed = maphash.MakeSeed()

// expect announces that the broker is about to send the retained messages for these filters. It
// begins or extends a replay.
func (r *replay) expect(filters []connector.From) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filters, r.grown = filters, len(filters) > 0
	if r.first == nil {
		r.first = map[uint64]firstMessage{}
	}
}

// stored reports whether p is a retained message that the broker sends because of a SUBSCRIBE, and
// not a new publish.
func (r *replay) stored(p *mqtt.Publish) bool {
	if !p.Retain {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()

	// The broker sends one copy for each matching filter that is not shared.
	copies := container.Count(r.filters, func(from connector.From) bool {
		group, filter, _ := topic.Parse(from.Name)
		return group == "" && topic.Match(filter, p.Topic)
	})
	if copies == 0 {
		return false
	}
	name, payload := maphash.String(seed, p.Topic), maphash.Bytes(seed, p.Payload)
	first, known := r.first[name]
	if !known {
		first.payload = payload
	}
	stored := len(p.Payload) > 0 && first.payload == payload && first.copies < copies
	first.copies++
	if !stored {
		first.copies = math.MaxInt32
	}
	if known || len(r.first) < maxReplayTopics {
		r.first[name], r.grown = first, r.grown || !known
	}
	return stored
}

// over ends the replay if no new topic has appeared since the last call, and reports whether
// it did.
func (r *replay) over() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.grown {
		r.grown = false
		return false
	}
	r.filters, r.first = nil, nil
	return true
}

// end ends the replay, even if new topics are still appearing.
func (r *replay) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filters = nil
	r.first = nil
	r.grown = false
}
