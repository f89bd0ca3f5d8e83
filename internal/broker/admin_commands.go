package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/timely"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// adminCommand receives the result of a command that an operator has submitted.
type adminCommand struct {
	ordered chan struct{} // closed when the command is applied; the other fields are constant from then on
	outcome replica.Outcome
	at      position          // of the message that the command has published
	ban     *replica.BanEntry // the ban that the command made or lifted; nil if it was refused
}

// CatchUp waits until this node has applied everything that was ordered before the call.
func (b *Broker) CatchUp(ctx context.Context) error {
	_, err := b.Order(ctx, fair.Key{}, &replica.Tick{})
	return err
}

// WithDeadline returns a context whose commands have no effect once the deadline of ctx has passed.
// Below level.Deadlines, or if ctx has no deadline, it returns ctx. Call CatchUp first, or the
// commands may expire too early.
func (b *Broker) WithDeadline(ctx context.Context) context.Context {
	end, limited := ctx.Deadline()
	if !limited || !b.supports(level.Deadlines) {
		return ctx
	}

	const longest = 365 * 24 * time.Hour // keeps the sum from overflowing
	estimate := b.clock.read()
	local := b.elapsed() + int64(min(time.Until(end), longest))
	return timely.With(ctx, max(0, estimate.Earliest(local)))
}

// command submits a command and waits until it is applied, or ctx ends.
func (b *Broker) command(ctx context.Context, cmd replica.Command) (*adminCommand, error) {
	d, err := b.commandFrom(ctx, fair.Key{}, cmd)
	if err != nil {
		return d, err
	}
	return d, b.checkForbidden(d.outcome)
}

// checkForbidden returns an error that wraps replica.ErrNotAdministrator if trust.toml has refused
// one of an operator's commands.
func (b *Broker) checkForbidden(outcomes ...replica.Outcome) error {
	if !slices.Contains(outcomes, replica.Forbidden) {
		return nil
	}

	var t *replica.Trust
	_ = b.config.State.Do(func(m *replica.Machine) { t = m.Trust() }) // fails only if the node has stopped
	return t.NotAdministrator()
}

// commandFrom submits a command in a client's turn, and waits until it is applied, or ctx ends.
func (b *Broker) commandFrom(ctx context.Context, from fair.Key, cmd replica.Command) (*adminCommand, error) {
	d := &adminCommand{ordered: make(chan struct{})}
	if err := b.config.Stream.Submit(ctx, from, timely.Attach(ctx, cmd), replica.Token{Owner: d}); err != nil {
		return nil, err
	}
	select {
	case <-d.ordered:
		return d, timely.Check(d.outcome)
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-b.quit.Done():
		return nil, b.quit.Err()
	}
}

// Errors of Disconnect and EndSession. Broker.Put also returns ErrLevel.
var (
	ErrNotConnected = errors.New("the client is not connected")
	ErrLevel        = errors.New("the cluster's machine level is too low for that: some nodes run an older program")
)

// Disconnect closes a client's connection, on any node, with reason code 0x98. It returns when this
// node has applied the command. If ctx ends first, the client may still be disconnected.
func (b *Broker) Disconnect(ctx context.Context, clientID string) error {
	return b.dismiss(ctx, &replica.Disconnect{ClientID: clientID})
}

func (b *Broker) dismiss(ctx context.Context, cmd *replica.Disconnect) error {
	if err := b.requireLevel(level.Disconnects); err != nil {
		return err
	}
	outcomes, err := b.Order(ctx, fair.Key{}, cmd)
	if err == nil && outcomes[0] != replica.Applied {
		return ErrNotConnected
	}
	return err
}

// EndSession disconnects a client if it is connected, and deletes its session.
func (b *Broker) EndSession(ctx context.Context, clientID string) error {
	if b.supports(level.EndSessions) {
		return b.dismiss(ctx, &replica.Disconnect{ClientID: clientID, EndSession: true})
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
	start := &replica.Connect{Connection: number, ClientID: clientID, Clean: true}
	err := b.config.Stream.Submit(ctx, fair.Key{}, start, replica.Token{})
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := b.command(b.quit, &replica.End{Connection: number})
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
// has applied the change and passed it to Config.Entries. If ctx ends first, the change may
// still happen.
func (b *Broker) Put(ctx context.Context, cmd *replica.Put) (replica.Outcome, error) {
	if err := b.requireLevel(level.Entries); err != nil {
		return 0, err
	}
	d, err := b.command(ctx, cmd)
	if err != nil {
		return 0, err
	}

	return d.outcome, b.awaitWillReview(ctx)
}

// Order submits commands that come from no MQTT connection, and returns their outcomes when all
// have been applied. The key from identifies the sender, since the stream shares its capacity
// fairly among senders. After an error, the commands already submitted may still take effect. Order
// works until the node stops, even after Run has returned.
func (b *Broker) Order(ctx context.Context, from fair.Key, commands ...replica.Command) ([]replica.Outcome, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	s := &commandBatch{outcomes: make([]replica.Outcome, 0, len(commands)), ordered: make(chan struct{})}
	for _, cmd := range commands {
		if imported, ok := cmd.(*replica.Import); ok {
			imported.Expected = b.expected(imported.Arrived)
		}
		if err := b.config.Stream.Submit(ctx, from, timely.Attach(ctx, cmd), replica.Token{Owner: s}); err != nil {
			return nil, err
		}
	}
	if !pace.Await(ctx, s.ordered) {
		return nil, ctx.Err()
	}
	return s.outcomes, cmp.Or(b.checkForbidden(s.outcomes...), timely.Check(s.outcomes...))
}

// commandBatch collects the outcomes of the commands of one call of Order.
type commandBatch struct {
	outcomes []replica.Outcome // its capacity is the number of commands
	ordered  chan struct{}     // closed when the last command is applied
}

func (b *commandBatch) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	b.outcomes = append(b.outcomes, r.Outcome)
	if len(b.outcomes) == cap(b.outcomes) {
		close(b.ordered)
	}
}

// Check returns an error if a message is not valid in MQTT, or exceeds the limits for clients.
func (b *Broker) Check(m *replica.Message) error {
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
