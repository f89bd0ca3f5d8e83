package broker

import (
	"cmp"
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// Ordered is the position of a message in the stream.
type Ordered struct {
	Index  uint64
	Time   time.Time
	Number uint32
}

// PublishAs publishes a message on the connection of one of this node's clients, with that client's
// permissions, and waits until it is ordered. The error is ErrNotConnected if the node has no such
// client, and an *mqtt.Error for a refusal.
func (b *Broker) PublishAs(ctx context.Context, clientID string, m command.Message) (Ordered, error) {
	if err := b.Check(&m); err != nil {
		return Ordered{}, err
	}

	var c *client
	if err := b.config.State.Do(func(*replica.Machine) { c = b.byID[clientID] }); err != nil {
		return Ordered{}, err
	}
	if c == nil {
		return Ordered{}, ErrNotConnected
	}

	code := mqtt.Success
	empty := len(m.Payload) == 0
	m.Direct = b.isDirect(m.Topic)
	switch {
	case !c.checkTopicName(m.Topic, m.Retain && empty), c.fromEMQXTopic(m.Topic) != m.Topic:
		code = mqtt.TopicNameInvalid
	case !c.mayPublish(m.Topic, m.QoS, m.Retain, empty):
		code = mqtt.NotAuthorized
	case b.config.Admit != nil:
		if refusal, order := b.config.Admit(&m); !order {
			code = cmp.Or(refusal, mqtt.UnspecifiedError)
		}
	}
	if code != mqtt.Success {
		return Ordered{}, &mqtt.Error{Code: code}
	}

	b.giveExpiry(&m)
	cmd := &command.Publish{Connection: c.number, Message: m}
	b.markBirth(cmd)
	b.markArrival(cmd)
	if why := c.checkTrust(cmd); why != nil {
		c.recordForbidden(why)
		return Ordered{}, cause.TrustPublish.ErrWithCode(mqtt.NotAuthorized, why.reason)
	}
	if c.shortOfMemory() && b.ask(func(m *replica.Machine) bool { return m.Stores(cmd) }) {
		c.recordMemoryRefusal()
		return Ordered{}, &mqtt.Error{Code: mqtt.QuotaExceeded, Detail: errNoMemory.Error()}
	}

	// The connection stays open for this publish as for the client's own.
	c.publisher.unapplied.Add(1)
	defer c.publisher.countResults(1)
	if c.isLeaving() {
		return Ordered{}, ErrNotConnected
	}

	// Under the node's own key, a long message would delay its ticks and proofs.
	var at position
	call := b.newStoppableCall(c.streamKey, func(r *effect.Result) { at = positionOfPublish(r) })
	call.Trust = nil // a forbidden publish gets a reason code

	outcomes, err := call.Order(ctx, cmd)
	switch {
	case err != nil:
		return Ordered{}, err
	case outcomes[0] == effect.Stale:
		return Ordered{}, ErrNotConnected
	case outcomes[0] != effect.Applied:
		return Ordered{}, &mqtt.Error{Code: codeOfOutcome(outcomes[0])}
	}
	return Ordered{at.index, orderTime(at.time), at.number}, nil
}
