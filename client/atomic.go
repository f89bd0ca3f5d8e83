package client

import (
	"context"
	"fmt"
	"strings"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Atomic is a group of messages that the cluster publishes together, or not at all.
type Atomic struct {
	// If has up to 16 conditions, which must name their topics. They test the state before the
	// first message. Unless all hold, nobody gets a message, and PublishAll returns a *ConflictError.
	If []Condition

	// Once is an ID for the whole group, as Message.Once is for one message.
	Once string

	// Messages are 1 to 64 messages, with at most 128 KiB of topics, payloads and properties
	// together. They have no instructions, and no topics that begin with $. At most one is retained
	// on each topic. A message's Properties need different names, and arrive sorted by name.
	Messages []Message
}

// PublishAll publishes all the messages at one index, in their order and with nothing between them,
// or publishes none. It waits until they are ordered, and returns the position of each. All get the
// highest QoS that one of them has, and at least 1. It needs machine level 8.
//
// Conditions and snapshots see all of the messages or none. Subscribers get them one by one.
//
// The messages take effect at most once, also if the connection is lost meanwhile. Without Once
// they get a random ID, as in Publish. Errors are those of Pending.Wait.
func (c *Client) PublishAll(ctx context.Context, a Atomic) ([]Place, error) {
	e, qos, err := a.envelope()
	if err != nil {
		return nil, err
	}
	if err := c.withAgreement(ctx, func(context.Context) error { return nil }); err != nil {
		return nil, err
	}

	publisher, err := c.getPublisher()
	if err != nil {
		return nil, err
	}
	sent, err := publisher.SendAtomic(ctx, e, qos)
	if err != nil {
		return nil, fmt.Errorf("foxmq: atomic publish: %w", innerError{c.publicError(err)})
	}

	first, err := (&Pending{client: c, topic: a.topics(), sent: sent}).Wait(ctx)
	if err != nil {
		return nil, err
	}
	positions := mqttclient.Position(first).Following(len(a.Messages))
	return container.Map(positions, func(p mqttclient.Position) Place { return Place(p) }), nil
}

// topics lists the messages' topics, for an error.
func (a *Atomic) topics() string {
	return strings.Join(container.Map(a.Messages, func(m Message) string { return m.Topic }), ", ")
}

// envelope converts the group, and returns the QoS at which to send it.
func (a *Atomic) envelope() (e envelope.Envelope, qos byte, err error) {
	e.Once = a.Once
	for _, condition := range a.If {
		e.If = append(e.If, string(condition))
	}

	qos = 1
	for i := range a.Messages {
		m := &a.Messages[i]
		if in := m.instructions(); !in.IsZero() {
			return e, 0, fmt.Errorf(
				"foxmq: messages[%d]: If and Once belong in Atomic, which allows neither Until nor timers", i)
		}
		p, err := m.packet()
		if err != nil {
			return e, 0, fmt.Errorf("%w: messages[%d]", err, i)
		}

		qos = max(qos, p.QoS)
		e.Messages = append(e.Messages, envelope.Message{
			Topic:      p.Topic,
			Payload:    p.Payload,
			Retain:     p.Retain,
			Properties: p.Forward,
			Expiry:     p.Expiry,
			HasExpiry:  p.HasExpiry,
		})
	}
	return e, qos, nil
}
