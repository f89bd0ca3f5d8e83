package broker

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// errReceiveMaximum ends the connection of an MQTT 5 client that publishes although its whole
// Receive Maximum is taken by messages that await its PUBREL [MQTT-3.3.4-7].
var errReceiveMaximum = cause.ReceiveMaximum.Err("")

// errWindowFull means that a publish must wait for the answer to an earlier one.
var errWindowFull = errors.New("too many publishes have no answer")

// receivePublish passes a PUBLISH at QoS 1 or 2 to the session, and reports whether it is a new
// message. It blocks while too much is unsent.
func (o *outbox) receivePublish(p *mqtt.Publish) (fresh bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.phase == connected && len(o.control) > controlLimit {
		o.awaitChange()
	}
	if o.phase != connected {
		return false, errClosing
	}
	if o.tooManyInflight() {
		return false, errWindowFull
	}

	arrival, err := o.session.Receive(p.PacketID, p.QoS)
	if err != nil {
		return false, errReceiveMaximum
	}

	if arrival == session.Repeated {
		o.control = (&mqtt.Pubrec{PacketID: p.PacketID}).Append(o.control, o.client.version)
		o.wakeWriter()
	}
	return arrival == session.Fresh, nil
}

// awaitWindow waits until the cause of errWindowFull is gone, the connection closes, or ctx ends.
func (o *outbox) awaitWindow(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { o.whileConnected(o.change.Broadcast) })
	defer stop()

	o.mu.Lock()
	defer o.mu.Unlock()
	for o.phase == connected && o.tooManyInflight() {
		if ctx.Err() != nil {
			return errClosing
		}
		o.wakeWriter()
		o.change.Wait()
	}
	return nil
}

// tooManyInflight reports whether the client's next publish must wait for the answer to an earlier
// one. MQTT 3 cannot announce a Receive Maximum, and many MQTT 5 clients ignore it. The caller
// holds mu.
//
// A publish never waits for an unread PUBREL, which would be behind it in the input.
func (o *outbox) tooManyInflight() bool {
	unanswered := o.session.Unanswered()
	if o.client.version == mqtt.V5 {
		return unanswered+int(o.releasing) > 0 && o.session.AtReceiveMaximum()
	}
	return unanswered >= o.client.initialLimits.MaxInflight
}

// acknowledge answers a publish at QoS 1 or 2. The caller wakes the writer. It may be called from
// any goroutine: MQTT requires no order among a server's acknowledgements.
func (o *outbox) acknowledge(token effect.Token, code mqtt.ReasonCode, why explanation) {
	c := o.client
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase != connected {
		return
	}

	o.session.Answer(token.PacketID, token.Kind, code.Failed())
	ack := mqtt.Ack{PacketID: token.PacketID, Code: code, ReasonString: why.reason, UserProperties: why.properties}
	if token.Kind == 1 {
		o.control = (*mqtt.Puback)(&ack).Append(o.control, c.version)
	} else {
		o.control = (*mqtt.Pubrec)(&ack).Append(o.control, c.version)
	}
	o.change.Broadcast()
}

// answer acknowledges a publish that does not go through the stream, unless it is at QoS 0, and
// wakes the writer.
func (o *outbox) answer(token effect.Token, code mqtt.ReasonCode) {
	if token.Kind == 0 {
		return
	}

	var why explanation
	if in := instructedBy(token); in != nil {
		why = o.client.explainAck(&in.verdict)
	}
	o.acknowledge(token, code, why)
	o.wake()
}

// complete frees the packet identifier of a publish at QoS 2, and queues PUBCOMP. The caller wakes
// the writer. The argument stored says that the state machine knew the identifier: only it knows a
// PUBLISH of an earlier connection, and only this connection knows one that was not ordered.
func (o *outbox) complete(id uint16, stored bool) {
	c := o.client
	o.whileConnected(func() {
		answer := mqtt.Pubcomp{PacketID: id}
		if err := o.session.Release(id); err != nil && !stored {
			c.broker.counters.UnknownAcks.Add(1)
			answer.Code = mqtt.PacketIdentifierNotFound
		}
		o.control = answer.Append(o.control, c.version)

		if c.persistent {
			o.releasing--
			o.change.Broadcast()
		}
	})
	c.leaveIfAnswered()
}

// earlierUnanswered returns how many publishes before the client's latest have no answer yet.
func (o *outbox) earlierUnanswered() (count int) {
	o.whileConnected(func() { count = o.session.Unanswered() - 1 })
	return count
}

// unreleased returns how many of the client's publishes at QoS 2 await their PUBREL.
func (o *outbox) unreleased() (count int) {
	o.whileConnected(func() { count = o.session.Unreleased() })
	return count
}

// noteReleasing counts a PUBREL that the cluster is ordering, until complete answers it.
func (o *outbox) noteReleasing() {
	o.whileConnected(func() { o.releasing++ })
}
