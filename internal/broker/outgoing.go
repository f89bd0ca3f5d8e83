package broker

import (
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/trace"
)

// outgoing is a message in a client's queue. The message itself is shared by all of them.
type outgoing struct {
	message *replica.Message
	body    *body // nil: the message's bytes count for this client alone
	rare    *rare // nil for most
	applied int64 // when, by the broker's clock; 0: before the client connected or subscribed
}

// rare holds what few entries have, to keep the others small.
type rare struct {
	ids        []uint32 // subscription identifiers
	properties []byte   // in place of those of the message; nil: these
	replay     *replay  // set in a mark, and nothing else then
	trace      *trace.Delivery
}

// extras returns what an entry with these subscription identifiers and properties needs, or nil.
func extras(ids []uint32, properties []byte) *rare {
	if len(ids) == 0 && properties == nil {
		return nil
	}
	return &rare{ids: ids, properties: properties}
}

// extras is the same for a single subscription.
func (s *subscription) extras(m *replica.Message, at place) *rare {
	var properties []byte
	if s.order {
		properties = at.properties(m)
	}
	if s.id == 0 {
		return extras(nil, properties)
	}
	return extras([]uint32{s.id}, properties)
}

// entryOverhead, in bytes, is added to a queued message's size for its bookkeeping.
const entryOverhead = 128

// push queues a message and does not block. If the queue is full, a message at QoS 0 is dropped, and any other
// disconnects the client.
func (o *outbox) push(e *session.Entry[outgoing]) {
	c := o.client
	o.mu.Lock()
	verdict := session.Queued
	if o.phase == connected {
		verdict = o.enter(e)
	} else {
		e.Message.trace().Mark(trace.Dropped, droppedAtEnd)
	}
	o.mu.Unlock()
	if verdict == session.Dropped && c.gapless.Load() {
		verdict = session.Overflow
	}
	switch verdict {
	case session.Dropped:
		c.broker.counters.queueDropped.Add(1)
		c.dropped.Add(1)
		c.loseEntry(loss.ClientSlow, e)
		e.Message.trace().Mark(trace.Dropped, "the queue is full")
	case session.Overflow:
		c.loseEntry(loss.ClientSlow, e)
		e.Message.trace().Mark(trace.Dropped, "the queue is full; the client is disconnected")
		c.closeSlow(mqtt.QuotaExceeded)
	}
}

// entry makes a queue entry.
func entry(o outgoing, qos byte, expires int64) session.Entry[outgoing] {
	return session.Entry[outgoing]{Message: o, QoS: qos, Size: o.size(), Expires: expires}
}

// size returns what the message counts in a queue: in full for every client.
func (o *outgoing) size() int {
	size := messageSize(o.message) + entryOverhead
	if o.rare != nil {
		size += 4*len(o.rare.ids) + len(o.rare.properties)
	}
	return size
}

// messageSize returns the size of a message in bytes.
func messageSize(m *replica.Message) int { return len(m.Topic) + len(m.Properties) + len(m.Payload) }

// takes reports whether the client may get the message and accepts packets of its size. A message that is too large
// is skipped as if it had been sent [MQTT-3.1.2-25]. Its index, if it has one, names it in traces.
func (o *outbox) takes(e *session.Entry[outgoing], index uint64) bool {
	why, withheld := o.withholds(e, index, "")
	// A subscription may be wider than the permissions. What they filter out is lost only if the machine had queued it.
	if withheld && (why != loss.ReadDenied || e.Numbered) {
		o.client.loseEntry(why, e)
	}
	return !withheld
}

// withholds returns why the client is not sent the message, and does not count that as a loss. Queue is the work queue that
// the message comes from, or "".
func (o *outbox) withholds(e *session.Entry[outgoing], index uint64, queue string) (why loss.Reason, withheld bool) {
	c := o.client
	if c.broker.config.Tracer.On() {
		c.broker.traceDelivery(c, &e.Message, index)
	}
	if !c.mayGet(e.Message.message, queue) {
		e.Message.trace().Mark(trace.Dropped, "the client may not read the topic")
		return loss.ReadDenied, true
	}
	if c.maxPacket == 0 {
		return 0, false
	}
	var p mqtt.Publish
	o.packet(&p, &session.Sending[outgoing]{Entry: *e}, 0)
	if o.fits(p.Size(c.version)) {
		return 0, false
	}
	c.broker.counters.oversized.Add(1)
	e.Message.trace().Mark(trace.Dropped, "it exceeds the client's Maximum Packet Size")
	return loss.TooLarge, true
}

// fits reports whether the client accepts packets of this size.
func (o *outbox) fits(size int) bool { return o.client.maxPacket == 0 || size <= o.client.maxPacket }

// packet fills p, which is reused, for a message to this client.
func (o *outbox) packet(p *mqtt.Publish, s *session.Sending[outgoing], now int64) {
	c := o.client
	m := s.Message.message
	*p = mqtt.Publish{}
	p.Topic, p.Payload, p.QoS, p.Retain, p.Dup, p.PacketID = m.Topic, m.Payload, s.QoS, s.Retain, s.Again, s.PacketID
	if c.version != mqtt.V5 {
		return
	}
	p.Forward = m.Properties
	if r := s.Message.rare; r != nil {
		if p.SubscriptionIDs = r.ids; r.properties != nil {
			p.Forward = r.properties
		}
	}
	if s.Expires != 0 { // what is left of it [MQTT-3.3.2-6]
		p.HasExpiry, p.Expiry = true, uint32(max(0, s.Expires-now+second-1)/second)
	}
}

const second = int64(1e9)
