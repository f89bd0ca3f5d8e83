package broker

import (
	"context"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/unordered"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// What a provisional client (connect_provisional.go) may publish, subscribe to and receive.

// dependsOnLevel reports whether the meaning of a message may depend on the machine level.
func dependsOnLevel(name string, properties []byte) bool {
	return strings.HasPrefix(name, "$") || len(properties) > 0 && mqtt.MayInstruct(properties)
}

// awaitLevel pauses a provisional client whose node does not know yet what its publish means.
func (pub *publisher) awaitLevel(p *mqtt.Publish) error {
	u := pub.client.unconfirmed()
	if u == nil || !u.byFiles || !dependsOnLevel(p.Topic, p.Forward) {
		return nil
	}
	return pub.pauseUnconfirmed(p, func() bool { return false })
}

// awaitState pauses a provisional client whose node does not know yet what its SUBSCRIBE means. So it
// does while the node catches up: that may bring retained messages sooner than the client's ban.
func (c *client) awaitState(p *mqtt.Subscribe) error {
	u := c.unconfirmed()
	if u == nil {
		return nil
	}

	needsLevel := u.byFiles && !isPlainSubscribe(p)
	mayProceed := func() bool { return !needsLevel && c.broker.earlyAccess().admits() }
	if mayProceed() {
		return nil
	}
	return c.publisher.pauseUnconfirmed(nil, mayProceed)
}

// isPlainSubscribe reports whether a SUBSCRIBE can be served without knowing the machine level.
func isPlainSubscribe(p *mqtt.Subscribe) bool {
	for name := range p.UserProperties.All() {
		if strings.HasPrefix(name, "foxmq-") && name != senderProperty && name != "foxmq-order" {
			return false
		}
	}

	return !slices.ContainsFunc(p.Subscriptions, func(s mqtt.Subscription) bool {
		group, filter, _ := topic.Parse(s.Filter)
		isReserved := strings.HasPrefix(filter, "$") && !topic.IsSystem(filter)
		return isReserved || group != "" && (len(p.UserProperties) > 0 || strings.Contains(group, "foxmq-"))
	})
}

// pauseUnconfirmed pauses the reader until the client is confirmed, or mayProceed returns true. The
// first argument is that of pause.
func (pub *publisher) pauseUnconfirmed(unchecked *mqtt.Publish, mayProceed func() bool) error {
	c := pub.client
	defer c.source.TakeTurn()

	return pub.pause(unchecked, func(ctx context.Context) error {
		for c.unconfirmed() != nil && !mayProceed() {
			if !pace.Sleep(ctx, quorumPoll) || c.ctx.Err() != nil {
				return errClosing
			}
		}
		return nil
	})
}

// noteProvisional remembers the permissions that a provisional client's publish has needed, to check
// them again. The argument sent is the PUBLISH before any hook.
func (pub *publisher) noteProvisional(sent *mqtt.Publish, token effect.Token) {
	u := pub.client.unconfirmed()
	if u == nil || pub.client.program != nil {
		return
	}

	in := instructedBy(token)
	switch {
	case in != nil && in.Atomic != nil:
		for _, m := range in.Messages(&pub.publish.Message) {
			u.notePublished(permission{topic: m.Topic, qos: m.QoS, retain: m.Retain, empty: len(m.Payload) == 0})
		}
	case in != nil && in.BidTopic != "":
		u.notePublished(permission{topic: sent.Topic, qos: sent.QoS, bid: true})
	default:
		empty := len(sent.Payload) == 0
		u.notePublished(permission{topic: sent.Topic, qos: sent.QoS, retain: sent.Retain, empty: empty})
	}
}

// wouldBypass reports whether pub.publish is kept from bypassing the stream because its client is
// provisional. Nobody wants such messages ordered later.
func (pub *publisher) wouldBypass() bool {
	c, m := pub.client, &pub.publish.Message
	return c.unconfirmed() != nil && !m.Retain && unordered.Matches(c.broker.unordered.list(), m.Topic)
}

// skipsOld reports whether a provisional client must not get an ordered message while its node
// catches up: because the message is older than the connection, or the client has lost its login by
// then. The argument ordered is the message's consensus time.
func (c *client) skipsOld(m *command.Message, ordered int64) bool {
	u := c.unconfirmed()
	if u == nil {
		return false
	}

	isOld := ordered < u.since
	if isOld && m.Retain {
		u.missedRetained = true
	}
	c.checkDeliveries.Store(true) // new rules apply at once, not at the end of the batch
	return isOld || c.broker.isBanned(c) || c.standing().revoked()
}
