package broker

import (
	"cmp"
	"fmt"

	"github.com/foxmq/foxmq/internal/broker/session"
	hashgraph "github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/unordered"
)

// This file tells the Tracer what happens to messages. A traced publish carries its trace.Timeline
// in its trackedPublish, and a traced delivery carries its trace.Delivery in its queue entry, so no
// table has to be searched to learn whether a message is traced.

// droppedAtEnd is the reason that traces show for messages that were still queued when the
// connection ended.
const droppedAtEnd = "the connection has ended"

func (c *client) traced() trace.Client { return trace.Client{ID: c.id, Address: c.address} }

// traceReceived starts to trace a PUBLISH if a trace selects it. It returns f, or a new
// trackedPublish if f is nil and the PUBLISH is traced.
func (pub *publisher) traceReceived(p *mqtt.Publish, f *trackedPublish) *trackedPublish {
	c := pub.client
	m := command.Message{Topic: pub.topicOf(p), Payload: p.Payload, QoS: p.QoS, Retain: p.Retain}
	if timeline := c.broker.config.Tracer.Received(&m, c.traced()); timeline != nil {
		f = cmp.Or(f, &trackedPublish{client: c})
		f.timeline = timeline
	}
	return f
}

// Pooled implements txpool.Tracer: it records that the publish has entered the pool of
// transactions that wait to be ordered.
func (t *trackedPublish) Pooled() { t.timeline.Mark(trace.Pooled, "") }

// Packed implements txpool.Tracer: it records that the publish was put into the consensus event
// with this ID.
func (t *trackedPublish) Packed(id hashgraph.ID) { t.timeline.Packed(id) }

// traceRefused records that a publish has no effect. The code is Success if the publish is a
// duplicate of an earlier one.
func traceRefused(token effect.Token, code mqtt.ReasonCode) {
	f, ok := token.Owner.(*trackedPublish)
	if !ok || f.timeline == nil {
		return
	}
	why := code.String()
	if code == mqtt.Success && f.instructed != nil && f.instructed.Once != "" {
		why = "it repeats a PUBLISH with the same foxmq-once"
	} else if code == mqtt.Success {
		why = "it repeats a PUBLISH with the same packet identifier"
	}
	f.timeline.Mark(trace.Refused, why)
}

// traceResult records how a publish is answered.
func (t *trackedPublish) traceResult(r *effect.Result) {
	switch {
	case r.Outcome != effect.Applied:
		traceRefused(r.Token, codeOfOutcome(r.Outcome))
	case r.Token.Kind == 1:
		t.timeline.Mark(trace.Answered, "PUBACK")
	case r.Token.Kind == 2:
		t.timeline.Mark(trace.Answered, "PUBREC")
	}
}

// traceOrdered tells the Tracer that the message of an effect was ordered.
func (d *dispatcher) traceOrdered(r *effect.Result, e *effect.Effect) {
	p := trace.Publication{Message: e.Message, From: trace.Client{ID: e.ClientID}, Index: r.Index}
	if d.traced.Index == r.Index {
		p.Part = d.traced.Part + 1
	}
	if c := d.clientOf(e); c != nil {
		p.From = c.traced()
	}
	if f := d.tracked; f != nil && f.client != nil {
		p.From, p.Timeline = f.client.traced(), f.timeline
	}
	d.traced = p
	d.broker.config.Tracer.Ordered(&d.traced)
}

// traceDelivery attaches a trace.Delivery to a queue entry if a trace selects it.
func (d *dispatcher) traceDelivery(c *client, o *outgoing, index uint64) {
	p := &d.traced
	if p.Message != o.message { // the message was retained, or has waited in a session
		p = &trace.Publication{Message: o.message, Index: index}
	}
	if delivery := d.broker.config.Tracer.Delivery(p, c.traced()); delivery != nil {
		o.extras = cmp.Or(o.extras, &entryExtras{})
		o.extras.trace = delivery
	}
}

// traceOverflow records that the state machine has refused the current message for a
// client's session.
func (d *dispatcher) traceOverflow(r *effect.Result, e *effect.Effect) {
	if c := d.clientOf(e); c != nil && d.traced.Index == r.Index {
		d.broker.config.Tracer.Delivery(&d.traced, c.traced()).Mark(trace.Dropped, "the session's queue is full")
	}
}

// trace returns the entry's trace.Delivery, or nil if the entry is not traced.
func (o *outgoing) trace() *trace.Delivery {
	if o.extras == nil {
		return nil
	}
	return o.extras.trace
}

// traceQueued records that an entry is in its client's queue.
func traceQueued(e *session.Entry[outgoing]) {
	if e.Message.extras != nil {
		markQueued(e)
	}
}

func markQueued(e *session.Entry[outgoing]) {
	if e.Message.trace() == nil {
		return
	}
	detail := fmt.Sprint("QoS ", e.QoS)
	switch {
	case e.Again:
		detail += ", again"
	case e.Retain:
		detail += ", retained"
	}
	e.Message.trace().Mark(trace.Queued, detail)
}

// traceUnsent records that a batch could not be written, or only in part.
func traceUnsent(batch []session.Sending[outgoing]) {
	for i := range batch {
		batch[i].Message.trace().Mark(trace.Dropped, droppedAtEnd)
	}
}

// timelineOf returns the timeline of the publish that a token belongs to, or nil if it is not traced.
func timelineOf(token effect.Token) *trace.Timeline {
	if f, ok := token.Owner.(*trackedPublish); ok {
		return f.timeline
	}
	return nil
}

// traceBypassed tells the Tracer that a message bypasses the stream. It returns the message's tag for
// other nodes, and its description as a batch of one, or nil if no trace needs it yet.
func (c *client) traceBypassed(m *command.Message, timeline *trace.Timeline) (tag uint32, traced []trace.Publication) {
	tracer := c.broker.config.Tracer
	if !tracer.On() {
		return 0, nil
	}

	p := trace.Publication{Message: m, From: c.traced(), Timeline: timeline}
	tag = tracer.Bypassed(&p)
	if p.Timeline == nil {
		return tag, nil
	}
	return tag, []trace.Publication{p}
}

// traceBatch describes unordered messages for the Tracer. It returns nil if no trace is on.
func (b *Broker) traceBatch(batch []unordered.Message) []trace.Publication {
	if !b.config.Tracer.On() {
		return nil
	}

	all := make([]trace.Publication, len(batch))
	for i := range batch {
		m := &batch[i].Message
		all[i] = trace.Publication{Message: m, From: trace.Client{ID: m.Sender.ClientID}}
	}
	return all
}
