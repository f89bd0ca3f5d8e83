package broker

import (
	"context"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Order submits commands that have no connection, and returns their outcomes when all have been applied. After an error, the first
// ones may still take effect. It works as long as the node does, also after Run has returned.
func (b *Broker) Order(ctx context.Context, from fair.Key, commands ...replica.Command) ([]replica.Outcome, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	s := &series{outcomes: make([]replica.Outcome, 0, len(commands)), ordered: make(chan struct{})}
	for _, cmd := range commands {
		if err := b.config.Stream.Submit(ctx, from, cmd, replica.Token{Owner: s}); err != nil {
			return nil, err
		}
	}
	select {
	case <-s.ordered:
		return s.outcomes, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// series collects the outcomes of the commands of one Order.
type series struct {
	outcomes []replica.Outcome // its capacity is the number of commands
	ordered  chan struct{}     // closed after the last one
}

func (s *series) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	if s.outcomes = append(s.outcomes, r.Outcome); len(s.outcomes) == cap(s.outcomes) {
		close(s.ordered)
	}
}

// Check returns an error if a message is not valid in MQTT, or exceeds the limits for clients.
func (b *Broker) Check(m *replica.Message) error {
	switch size := len(m.Topic) + len(m.Properties) + len(m.Payload); {
	case !topic.ValidName(m.Topic) || !b.takesTopic(m.Topic):
		return errors.New("the topic is empty, too long, not UTF-8, or has a wildcard")
	case m.QoS > 2 || !mqtt.CheckForward(m.Properties) || !mqtt.FitsPayload(m.Properties, m.Payload):
		return errors.New("the QoS or the properties are not valid")
	case size > b.limits.Load().MaxPacketSize:
		return fmt.Errorf("its %d bytes exceed max-packet-size", size)
	}
	return nil
}

// turnAway answers a publish that Config.Admit keeps out of the stream.
func (u *publisher) turnAway(token replica.Token, code mqtt.ReasonCode) error {
	c := u.client
	if code != mqtt.Success {
		c.broker.counters.refusedPublishes.Add(1)
		return u.refuse(token, code)
	}
	if u.notOrdered(token, code); token.Kind > 0 {
		c.outbox.acknowledge(token, code)
		c.outbox.wake()
	}
	return nil
}
