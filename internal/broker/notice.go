package broker

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// A notice is a message from the cluster to one connection, such as the result of a publish. It is
// sent at QoS 0, so it is never queued for a session. It is never dropped either: if it cannot be
// delivered, the connection is closed.

// levelProperty is the user property of CONNACK that names the state machine's level.
const levelProperty = "foxmq-level"

// announceLevel adds the level to a successful CONNACK, unless that would exceed the client's
// Maximum Packet Size.
func (c *client) announceLevel(ack *mqtt.Connack) {
	if c.version != mqtt.V5 || c.broker.config.Level == nil {
		return
	}
	before := ack.UserProperties
	ack.UserProperties = before.Add(levelProperty, decimal(c.announcedLevel()))
	if c.maxPacket > 0 && !c.outbox.fits(len(ack.Append(nil, c.version))) {
		ack.UserProperties = before
	}
}

// tell queues a notice behind the client's other messages.
func (d *dispatcher) tell(c *client, m *command.Message) {
	if e, ok := c.noticeEntry(m, nil); ok {
		d.push(c, &e)
	}
}

// noticeEntry returns the queue entry for a notice with the given subscription identifiers. If the
// notice exceeds the client's Maximum Packet Size, it closes the connection and returns false.
func (c *client) noticeEntry(m *command.Message, ids []uint32) (e session.Entry[outgoing], ok bool) {
	e = entry(outgoing{message: m, extras: &entryExtras{ids: ids, notice: true}}, 0)
	e.Retain = m.Retain
	if c.outbox.fitsEntry(&e) {
		return e, true
	}
	c.broker.counters.Oversized.Add(1)
	c.close(cause.AnswerTooLarge)
	return e, false
}

func (o *outgoing) isNotice() bool { return o.extras != nil && o.extras.notice }

var errSharedNotice = errors.New("this topic is for one connection only; subscribe without $share or $queue")

// checkNotice refuses or grants a subscription to notices where permissions do not matter.
// Otherwise decided is false.
func (r *request) checkNotice(s *mqtt.Subscription) (code mqtt.ReasonCode, decided bool) {
	_, filter, _ := topic.Parse(s.Filter)
	if r.joins(s.Filter) {
		_, filter, _ = topic.ParseQueue(s.Filter)
	}
	switch {
	case !topic.IsNotice(filter):
		return 0, false
	case !r.client.broker.supports(level.Notices):
		return r.refusal(mqtt.ImplementationSpecificError, level.TooLow(level.Notices, filter)), true
	case filter != s.Filter:
		return r.refusal(mqtt.TopicFilterInvalid, errSharedNotice), true
	}
	// Results and snapshot markers are sent without a subscription. Grant one anyway: some
	// libraries drop messages that match none.
	return mqtt.ReasonCode(s.QoS), filter == topic.Result || filter == topic.Snapshot
}

// switchedOn reports whether a SUBSCRIBE has the user property with the value 1. It refuses all
// subscriptions if the property has another value, or if the level lacks the feature.
func (r *request) switchedOn(p *mqtt.Subscribe, property string, feature uint64) (on bool) {
	var err error
	for name, value := range p.UserProperties.All() {
		switch {
		case name != property:
		case r.client.announcedLevel() < feature:
			err = level.TooLow(feature, name)
		case value != "1":
			err = fmt.Errorf("%s has a value other than 1; set it to 1 or leave it out", name)
		default:
			on = true
		}
	}
	for i := 0; i < len(r.codes) && err != nil; i++ {
		r.refuse(i, err)
	}
	return on && err == nil
}

// refuse refuses the subscription at an index of the packet with 0x83, unless it is
// refused already.
func (r *request) refuse(index int, why error) {
	if !r.codes[index].Failed() {
		r.codes[index] = r.refusal(mqtt.ImplementationSpecificError, why)
	}
}

// refusal counts and explains the refusal of a subscription, and returns its code.
func (r *request) refusal(code mqtt.ReasonCode, why error) mqtt.ReasonCode {
	r.client.broker.counters.RefusedFilters.Add(1)
	r.client.logRefusal("subscription refused", zap.Error(why))
	r.explanation = explain(why)
	return code
}
