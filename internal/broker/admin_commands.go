package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Errors of Disconnect and EndSession. Broker.Put also returns ErrLevel.
var (
	ErrNotConnected = errors.New("the client is not connected")
	ErrLevel        = errors.New("the cluster's machine level is too low for that: some nodes run an older program")
)

// Disconnect closes a client's connection, on any node, with reason code 0x98. It returns when this
// node has applied the command. If ctx ends first, the client may still be disconnected.
func (b *Broker) Disconnect(ctx context.Context, clientID string) error {
	return b.dismiss(ctx, &command.Disconnect{ClientID: clientID})
}

func (b *Broker) dismiss(ctx context.Context, cmd *command.Disconnect) error {
	if err := b.requireLevel(level.Disconnects); err != nil {
		return err
	}
	outcomes, err := b.Order(ctx, fair.Key{}, cmd)
	if err == nil && outcomes[0] != effect.Applied {
		return ErrNotConnected
	}
	return err
}

// EndSession disconnects a client if it is connected, and deletes its session.
func (b *Broker) EndSession(ctx context.Context, clientID string) error {
	if b.supports(level.EndSessions) {
		return b.dismiss(ctx, &command.Disconnect{ClientID: clientID, EndSession: true})
	}
	absent := b.Disconnect(ctx, clientID) // once Disconnect returns, this node has applied all earlier commands
	if absent != nil && !errors.Is(absent, ErrNotConnected) {
		return absent
	}
	stored := false
	if err := b.config.State.Do(func(m *replica.Machine) { stored = m.Stored(clientID) }); err != nil || !stored {
		return cmp.Or(err, absent)
	}
	// End the session as its client would: connect with a clean start, then disconnect. Once the
	// Connect command is submitted, the End command must follow even if ctx ends, or the connection
	// would stay open in the state machine.
	number := b.numbers.Add(1)
	start := &command.Connect{Connection: number, ClientID: clientID, Clean: true}
	err := b.config.Stream.Submit(ctx, fair.Key{}, start, effect.Token{})
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := b.newStoppableCall(fair.Key{}, nil).Order(b.quit, &command.End{Connection: number})
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Put changes a key-value entry in the cluster's state. It returns the outcome once this node
// has applied the change and passed it to Logins.EntryChanged. If ctx ends first, the change may
// still happen.
func (b *Broker) Put(ctx context.Context, cmd *command.Put) (effect.Outcome, error) {
	if err := b.requireLevel(level.Entries); err != nil {
		return 0, err
	}
	outcomes, err := b.newStoppableCall(fair.Key{}, nil).Order(ctx, cmd)
	if err != nil {
		return 0, err
	}

	return outcomes[0], b.reviews.Await(ctx, b.quit)
}

// Check returns an error if a message is not valid in MQTT, or exceeds the limits for clients.
func (b *Broker) Check(m *command.Message) error {
	if err := b.checkTopic(m.Topic); err != nil {
		return err
	}

	switch size := messageSize(m); {
	case m.QoS > 2:
		return fmt.Errorf("the QoS is %d; want 0, 1 or 2", m.QoS)
	case !mqtt.CheckForward(m.Properties):
		return errors.New("the properties are not valid")
	case !mqtt.FitsPayload(m.Properties, m.Payload):
		return errors.New("the payload is not UTF-8, although its Payload Format Indicator says so")
	case size > b.limits.Load().MaxPacketSize:
		return fmt.Errorf("its %d bytes exceed max-packet-size", size)
	}
	return b.checkText(m)
}

// checkTopic is the part of Check that concerns the topic.
func (b *Broker) checkTopic(name string) error {
	switch {
	case name == "":
		return errors.New("the topic is empty")
	case !b.topicWithinLimits(name):
		return errors.New("the topic exceeds " + b.exceededTopicLimit(name))
	case strings.ContainsAny(name, "+#"):
		return errors.New("the topic has a wildcard")
	case !topic.ValidName(name):
		return errors.New("the topic is not UTF-8, or contains U+0000")
	case topic.IsNotice(name) || topic.IsForm(name):
		return errors.New("the topic is reserved")
	}
	return nil
}
