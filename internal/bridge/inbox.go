package bridge

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/foxmq/foxmq/internal/bridge/plan"
	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/fair"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/topic"
)

// maxInvalid is how much is kept of the payload of a message that cannot be published.
const maxInvalid = 64 << 10

// programReplies matches the response topics of programs that embed a node.
const programReplies = "$foxmq/+/reply"

// inbox is the side.Inbox of one connection.
type inbox struct {
	*owner
	ordering sync.Mutex
	closed   bool // guarded by ordering
}

// close returns when nothing is being ordered. Nothing is ordered afterwards.
func (in *inbox) close() {
	in.ordering.Lock()
	defer in.ordering.Unlock()
	in.closed = true
}

// Take implements side.Inbox. It waits while a queue, or another bridge, refuses one of the messages.
func (in *inbox) Take(ctx context.Context, messages []side.Incoming) error {
	commands := make([]replica.Command, len(messages))
	for i := range messages {
		cmd, err := in.command(&messages[i])
		if err != nil {
			return err
		}
		if !await(ctx, func() bool { return !in.state().Paused && !in.bridges.refuses(cmd.Message.Topic, in.runner) }) {
			return ctx.Err()
		}
		commands[i] = cmd
	}
	if !await(ctx, func() bool { return !in.queueRefuses(commands) }) {
		return ctx.Err()
	}
	in.ordering.Lock()
	defer in.ordering.Unlock()
	if in.closed {
		<-ctx.Done() // an error now would cut off the acknowledgements of the batch before
		return ctx.Err()
	}
	err := in.publish(ctx, commands)
	if err == nil {
		in.received.Add(uint64(len(commands)))
	}
	return err
}

// queueRefuses reports whether a queue refuses one of the imports now. The machine refuses no import, since a later one would move
// the offset past it.
func (in *inbox) queueRefuses(imports []replica.Command) (refuses bool) {
	_ = in.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		refuses = slices.ContainsFunc(imports, func(c replica.Command) bool { return m.QueueRefuses(c.(*replica.Import).Message.Topic) })
	})
	return refuses
}

// Offsets implements side.Inbox. Its tick waits behind the imports that an earlier connection has left in the pool.
func (in *inbox) Offsets(ctx context.Context) (map[string]side.Offset, error) {
	if _, err := in.cfg.Stream.Order(ctx, in.submitter(), &replica.Tick{}); err != nil {
		return nil, err
	}
	offsets := map[string]side.Offset{}
	return offsets, in.cfg.Node.Do(func(m *replica.Machine) {
		m.BridgeOffsets(in.spec.Name, func(source string, last replica.Offset) { offsets[source] = side.Offset(last) })
	})
}

// command returns what publishes a message, or sets it aside if no client could have published it.
func (in *inbox) command(m *side.Incoming) (cmd *replica.Import, err error) {
	cmd = &replica.Import{Name: in.spec.Name, Term: in.term, IfAbsent: m.Stored, Message: inward(&m.Message)}
	to := &cmd.Message
	if m.From >= 0 {
		rule := &in.plan.In[m.From]
		to.Topic, to.QoS = rule.Map(plan.Fields{Topic: m.Topic, Name: m.Name, Key: m.Key}), rule.QoSOf(m.QoS)
	}
	invalid := in.cfg.Stream.Check(to)
	if strings.HasPrefix(to.Topic, "$") && (m.From >= 0 || !topic.Match(programReplies, to.Topic)) {
		invalid = errors.New("the topic begins with $")
	}
	if invalid != nil {
		kept := side.Message{Topic: printable(to.Topic), Payload: m.Payload[:min(len(m.Payload), maxInvalid)]}
		if cmd, err = in.deadLetter("in-"+rand.Text(), kept, in.client, fmt.Errorf("received from %.100q: %w", m.Name, invalid)); err != nil {
			return nil, err
		}
	}
	cmd.Source, cmd.Offset = m.Source, replica.Offset(m.Offset)
	return cmd, nil
}

// submitter returns the key under which imports share the stream fairly with clients, whose numbers count upwards.
func (o *owner) submitter() fair.Key { return fair.Key{Client: math.MaxUint64 - o.term} }

// publish orders imports.
func (o *owner) publish(ctx context.Context, imports []replica.Command) error {
	outcomes, err := o.cfg.Stream.Order(ctx, o.submitter(), imports...)
	for _, outcome := range outcomes {
		switch outcome {
		case replica.Applied, replica.Repeated:
		case replica.Full:
			return errors.New("the cluster has no room for another retained message, or for the offset of another partition")
		default:
			return errDeposed
		}
	}
	return err
}
