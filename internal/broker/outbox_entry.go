package broker

import (
	"strings"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/trace"
)

// outgoing is a message in a client's queue. All queues share the message itself.
type outgoing struct {
	message *command.Message
	body    *sharedBody  // counts the message's bytes once for all queues; if nil, they count for this client alone
	extras  *entryExtras // nil for most entries

	// applied is when the message was applied, on the broker's clock. It is 0 if that was before
	// the client connected or subscribed.
	applied int64
}

// entryExtras holds fields that few queue entries need, which keeps the other entries small.
type entryExtras struct {
	ids        []uint32 // subscription identifiers
	properties []byte   // if not nil, sent instead of the message's properties
	replay     *replay  // set only in the placeholder for retained messages; see replay
	trace      *trace.Delivery
	doubt      *doubtfulExpiry
	sender     bool   // user properties name the message's publisher; see withSender
	unordered  bool   // the message was not ordered, and the broker has given it foxmq-unordered
	notice     bool   // a message from the cluster itself, which must not be dropped; see notice.go
	claim      *claim // the claim that a notice is about, if any
}

// extras returns the entryExtras with these fields, or nil if all are empty.
func extras(ids []uint32, properties []byte, sender bool) *entryExtras {
	if len(ids) == 0 && properties == nil && !sender {
		return nil
	}
	return &entryExtras{ids: ids, properties: properties, sender: sender}
}

// extras returns the entryExtras of a message for this subscription, or nil.
func (s *subscription) extras(m *command.Message, at position) *entryExtras {
	var properties []byte
	if s.order {
		properties = at.properties(m)
	}
	return extras(idList(s.id), properties, s.sender)
}

// idList returns a list with the subscription identifier, or nil if that is 0.
func idList(id uint32) []uint32 {
	if id == 0 {
		return nil
	}
	return []uint32{id}
}

// extrasOf returns the entryExtras of a delivery, or nil.
func extrasOf(d *effect.Delivery, sender bool) *entryExtras {
	if d.Order {
		return extras(d.IDs, positionOfDelivery(d).properties(d.Message), sender)
	}
	return extras(d.IDs, nil, sender)
}

// entryOverhead, in bytes, is added to a queued message's size for its bookkeeping.
const entryOverhead = 128

// push queues a message and does not block. If the queue is full, a message at QoS 0 is dropped,
// and any other disconnects the client.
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

	// The history, notices and snapshots promise that nothing is missing, even at QoS 0.
	if verdict == session.Dropped && (c.gapless.Load() || e.Message.isNotice() || c.needsForSnapshot(e)) {
		verdict = session.Overflow
	}

	switch verdict {
	case session.Dropped:
		c.recordQueueDrop(e)
	case session.Overflow:
		c.recordLostEntry(loss.ClientSlow, e)
		e.Message.trace().Mark(trace.Dropped, "the queue is full; the client is disconnected")
		c.closeSlow(cause.QueueFull)
	}
}

// recordQueueDrop records that a message at QoS 0 has found no room in the queue.
func (c *client) recordQueueDrop(e *session.Entry[outgoing]) {
	c.broker.counters.QueueDropped.Add(1)
	c.dropped.Add(1)
	c.recordLostEntry(loss.ClientSlow, e)
	e.Message.trace().Mark(trace.Dropped, "the queue is full")
}

func entry(o outgoing, qos byte) session.Entry[outgoing] {
	return session.Entry[outgoing]{Message: o, QoS: qos, Size: o.size()}
}

// size returns how many bytes the message counts against one client's queue limit. It counts in
// full even if other queues hold it too.
func (o *outgoing) size() int {
	size := messageSize(o.message) + entryOverhead
	if o.extras != nil {
		size += 4*len(o.extras.ids) + len(o.extras.properties)
	}
	return size
}

func messageSize(m *command.Message) int { return len(m.Topic) + len(m.Properties) + len(m.Payload) }

// accepts reports whether the client may get the message and accepts packets of its size, and
// records a loss if not. A message that is too large is skipped as if it had been sent
// [MQTT-3.1.2-25]. The argument index is the message's index in the stream, for traces, or 0.
func (o *outbox) accepts(e *session.Entry[outgoing], index uint64) bool {
	why, withheld := o.withholds(e, index, "")
	if withheld {
		o.recordWithheld(why, e)
	}
	return !withheld
}

func (o *outbox) recordWithheld(why loss.Reason, e *session.Entry[outgoing]) {
	// A subscription may match topics that the client may not read. A message on such a topic
	// counts as lost only if the state machine had queued it for the client.
	if why != loss.ReadDenied || e.Numbered {
		o.client.recordLostEntry(why, e)
	}

	// A snapshot's marker would promise that no message is missing.
	if why == loss.TooLarge && o.client.routes.snapshots > 0 {
		o.client.close(cause.AnswerTooLarge)
	}
}

// withholds reports whether the message must not be sent to the client, and why. It records no
// loss. The argument queue is the work queue that the message comes from, or "".
func (o *outbox) withholds(e *session.Entry[outgoing], index uint64, queue string) (why loss.Reason, withheld bool) {
	c := o.client
	if c.broker.config.Tracer.On() {
		c.broker.traceDelivery(c, &e.Message, index)
	}
	return o.check(e, queue)
}

// check is withholds for an entry that has its trace already. Any goroutine may call it, without mu.
// A bug in the checks closes the client, whose queue then takes nothing.
func (o *outbox) check(e *session.Entry[outgoing], queue string) (why loss.Reason, withheld bool) {
	c, topic := o.client, e.Message.message.Topic

	// Most deliveries need no check, and this saves them several calls.
	plainClient := c.maxPacket == 0 && !c.checkDeliveries.Load() && !c.broker.config.StrictText
	if plainClient && queue == "" && !e.Retain && !strings.HasPrefix(topic, "$") {
		return 0, false
	}

	c.closeOnPanic(topic, func() { why, withheld = o.runChecks(e, queue) })
	return why, withheld
}

func (o *outbox) runChecks(e *session.Entry[outgoing], queue string) (why loss.Reason, withheld bool) {
	c := o.client
	if !c.mayGet(e.Message.message, queue) {
		e.Message.trace().Mark(trace.Dropped, "the client may not read the topic")
		return loss.ReadDenied, true
	}

	// Without the setting, only retained messages are looked at: they harm long after their report.
	if m := e.Message.message; (c.broker.config.StrictText || e.Retain) && c.withholdsText(m.Topic, m.Properties) {
		e.Message.trace().Mark(trace.Dropped, "it has a control character or non-character")
		return loss.UnsafeText, true
	}
	if c.maxPacket == 0 || o.fitsEntry(e) {
		return 0, false
	}

	c.broker.counters.Oversized.Add(1)
	e.Message.trace().Mark(trace.Dropped, "it exceeds the client's Maximum Packet Size")
	return loss.TooLarge, true
}

// fitsEntry reports whether the client accepts packets of the entry's size.
func (o *outbox) fitsEntry(e *session.Entry[outgoing]) bool {
	var p mqtt.Publish
	o.packet(&p, &session.Sending[outgoing]{Entry: *e}, 0)
	return o.fits(p.Size(o.client.version))
}

// fits reports whether the client accepts packets of this size.
func (o *outbox) fits(size int) bool {
	return o.client.maxPacket == 0 || size <= int(o.client.maxPacket)
}

// packet fills p with the PUBLISH for a queue entry. The caller reuses p for many messages.
func (o *outbox) packet(p *mqtt.Publish, s *session.Sending[outgoing], now int64) {
	m := s.Message.message
	*p = mqtt.Publish{}
	p.Topic = m.Topic
	p.Payload = m.Payload
	p.QoS = s.QoS
	p.Retain = s.Retain
	p.Dup = s.Again
	p.PacketID = s.PacketID
	if o.client.version != mqtt.V5 {
		return
	}

	p.Forward = m.Properties
	extras := s.Message.extras
	if extras != nil {
		p.SubscriptionIDs = extras.ids
		if extras.properties != nil {
			p.Forward = extras.properties
		}
	}
	if named := extras != nil && extras.sender; named || len(p.Forward) > 0 {
		p.Forward = o.client.withSender(p.Forward, m, named)
	}

	if s.Expires != 0 { // the remaining lifetime [MQTT-3.3.2-6]
		p.HasExpiry = true
		p.Expiry = uint32(max(0, s.Expires-now+second-1) / second)
	}
}

const second = int64(1e9)
