package bridge

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxInvalid is how many payload bytes a dead letter keeps of an incoming message that is too large
// or otherwise invalid.
const maxInvalid = 64 << 10

// programReplies matches the topics on which programs that embed a node receive replies to
// their requests.
const programReplies = "$foxmq/+/reply"

var (
	errLongRoute = fmt.Errorf("the message has already passed through %d clusters", connector.MaxRoute)
	errNoRoom    = errors.New("the cluster has no room for another retained message")
	errNoOffset  = fmt.Errorf("the bridge has offsets of %d partitions or streams, or memory or disk is full",
		bridges.MaxSources)
	errNoRule = errors.New("no rule matches the topic; the remote session has kept it for an earlier rule")
)

// inbox publishes the messages that one connection receives from the remote system. It
// implements connector.Inbox.
type inbox struct {
	*owner
	retainedSync

	// ordering is held until a batch is ordered, so that only one is under way at a time.
	ordering sync.Mutex
	closed   bool // guarded by ordering
	dropped  atomic.Uint64
	tracking atomic.Bool               // the level is known to have level.TrackedValues
	lastPass atomic.Pointer[time.Time] // when a message was last passed on; nil: never
	sources  sync.Map                  // the names of those for which the state is known to have an offset
}

// close waits for the imports (commands that publish received messages) that are being ordered, and
// prevents further ones.
func (in *inbox) close() {
	in.ordering.Lock()
	defer in.ordering.Unlock()
	in.closed = true
	if in.inStep {
		ctx, cancel := context.WithTimeout(context.Background(), grace)
		defer cancel()
		in.steer(ctx, command.SteerBridge{Action: command.OutOfStep, Term: in.term})
	}
}

// Take implements connector.Inbox. It waits while one of the messages would go to a full queue, or
// to a bridge at its backlog limit, and while the node is short of memory.
func (in *inbox) Take(ctx context.Context, messages []connector.Incoming) error {
	taken := time.Now()
	commands := make([]command.Command, 0, len(messages))
	fleeting := arrivals{}
	for i := range messages {
		var cmd *command.Import
		convert := func() error { cmd = in.command(&messages[i]); return nil }
		if err := in.guard(messages[i].Topic, convert); err != nil {
			return err
		}
		if cmd == nil {
			continue
		}
		if in.mayBeOvertaken(&messages[i], cmd) {
			fleeting[cmd] = messages[i].Received
		}

		// The expiry of a dead letter is not that of its message.
		if cmd.Message.HasExpiry && !strings.HasPrefix(cmd.Message.Topic, bridges.RefusedPrefix) {
			cmd.Arrived = in.cfg.Stream.Arrival(time.Since(cmp.Or(messages[i].Received, taken)))
		}

		open := func() bool { return !in.state().Paused && !in.bridges.refuses(cmd.Message.Topic, in.spec.Name) }
		if !await(ctx, open) {
			return ctx.Err()
		}
		commands = append(commands, cmd)
	}
	for len(commands) > 0 {
		if !await(ctx, in.hasMemory) {
			return ctx.Err()
		}
		commands = in.withoutOvertaken(commands, fleeting)
		if len(commands) == 0 {
			break
		}
		n := in.safeBatch(commands)

		// The whole batch may exceed the share even of an empty queue.
		for ; in.queueRefuses(commands[:n]); n = (n + 1) / 2 {
			if !pace.Sleep(ctx, tick) {
				return ctx.Err()
			}
		}
		if err := in.order(ctx, commands[:n], fleeting); err != nil {
			return err
		}
		commands = commands[n:]
	}

	acknowledged := func(m connector.Incoming) bool { return m.QoS > 0 }
	if in.cfg.Sync != nil && slices.ContainsFunc(messages, acknowledged) {
		return in.cfg.Sync()
	}
	return nil
}

// safeBatch returns how many imports can be ordered together. The first one of a source may find no
// memory for its offset. If a second one then did, the offset would pass the refused message. The
// same holds after a long message, whose pieces may find no room.
func (in *inbox) safeBatch(imports []command.Command) int {
	unknown := map[string]bool{}
	for i, cmd := range imports {
		source := cmd.(*command.Import).Source
		if unknown[source] {
			return i
		}
		if source != "" && !in.hasOffset(source) {
			unknown[source] = true
		}
		if isLong(cmd.(*command.Import)) {
			return i + 1
		}
	}
	return len(imports)
}

// isLong reports whether an import may be longer than replica.ShortCommand.
func isLong(cmd *command.Import) bool {
	const names = 256 << 10 // more than its topic, source and other fields can take
	return len(cmd.Message.Properties)+len(cmd.Message.Payload)+names > replica.ShortCommand
}

func (in *inbox) hasOffset(source string) bool {
	_, known := in.sources.Load(source)
	return known
}

// noteOffset remembers a source if the outcome of its import shows that it has an offset.
func (in *inbox) noteOffset(cmd *command.Import, outcome effect.Outcome) {
	passed := outcome == effect.Repeated && !cmd.IfAbsent && cmd.Refresh == 0 && !cmd.IfChanged
	if (outcome == effect.Applied || passed) && cmd.Source != "" && !in.hasOffset(cmd.Source) {
		in.sources.Store(cmd.Source, true)
	}
}

func (in *inbox) hasMemory() bool { return in.cfg.ShortOfMemory == nil || !in.cfg.ShortOfMemory() }

// order submits imports and waits until they are applied. If the store of retained messages
// is full, dead letters and copies of the remote broker's retained messages are dropped
// without an error. The last argument may be nil.
func (in *inbox) order(ctx context.Context, imports []command.Command, fleeting arrivals) error {
	in.ordering.Lock()
	defer in.ordering.Unlock()
	if in.closed {
		<-ctx.Done() // an error now would close the connection before the previous batch is acknowledged
		return ctx.Err()
	}

	var before uint64
	if slices.ContainsFunc(imports, func(c command.Command) bool { return isLong(c.(*command.Import)) }) {
		_ = in.cfg.Node.Do(func(m *replica.Machine) { before = m.Index() }) // fails only if the node has stopped
	}

	outcomes, err := in.submit(ctx, imports, fleeting)
	for i, outcome := range outcomes {
		cmd := imports[i].(*command.Import)
		in.noteOffset(cmd, outcome)

		mayDrop := cmd.IfAbsent || cmd.Refresh != 0
		switch {
		case outcome == effect.Applied:
			in.received.Add(1)
		case outcome == effect.Repeated:
		case outcome != effect.Full:
			return errDeposed
		case mayDrop && (!isLong(cmd) || in.refusedToRetain(cmd, before)):
			in.drop(cmd.Message.Topic, loss.RetainedFull, errNoRoom)
		case isLong(cmd): // its pieces have found no room, but may find some later
			return fmt.Errorf("import a message of %d bytes: %w", len(cmd.Message.Payload), ErrMemory)
		default:
			return errNoOffset
		}
	}
	return err
}

// refusedToRetain reports whether the store of retained messages has refused an import after an index.
func (in *inbox) refusedToRetain(cmd *command.Import, after uint64) (refused bool) {
	_ = in.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		refused = m.RefusedToRetain(cmd, after)
	})
	return refused
}

// drop counts and logs a message that is discarded so that it does not block the others.
func (in *inbox) drop(name string, reason loss.Reason, cause error) {
	in.recordLoss(reason, 1)
	if n := in.dropped.Add(1); n&(n-1) == 0 { // log only when the count is a power of two
		in.log.Warn("bridge drops an incoming message",
			zap.String("topic", printable(name)), zap.Error(cause), zap.Uint64("count", n))
	}
}

// queueRefuses reports whether a work queue is too full for one of the imports. It must be checked
// before ordering: if the state machine refused an import, a later import would move the stored
// Kafka or Redis offset past it, and the message would be lost.
func (in *inbox) queueRefuses(imports []command.Command) (refuses bool) {
	_ = in.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		refuses = m.RefusesImports(imports)
	})
	return refuses
}

// Offsets implements connector.Inbox. It first orders a Tick command, to wait for imports that an
// earlier connection has submitted.
func (in *inbox) Offsets(ctx context.Context) (map[string]connector.Offset, error) {
	if _, err := in.cfg.Stream.Order(ctx, in.submitter(), &command.Tick{}); err != nil {
		return nil, err
	}
	offsets := map[string]connector.Offset{}
	return offsets, in.cfg.Node.Do(func(m *replica.Machine) {
		m.BridgeOffsets(in.spec.Name, func(source string, last command.Offset) { offsets[source] = last })
	})
}

// command returns the import that publishes a received message. If the message is one that the node
// would refuse from a client, the import stores it as a dead letter instead. The result is nil if
// the message is to be ignored.
func (in *inbox) command(m *connector.Incoming) *command.Import {
	if m.From < 0 && m.Invalid == nil && !in.plan.Traits.Replies {
		in.drop(m.Topic, loss.BridgeSkipped, errNoRule)
		return nil
	}

	cmd, invalid := in.translate(m)
	if cmd == nil {
		return nil
	}

	if invalid != nil {
		to := &cmd.Message
		var err error
		cmd, err = in.refuse(m, *to, invalid)
		if err != nil {
			in.drop(to.Topic, loss.BridgeRefusedFull, fmt.Errorf("%w; %w", invalid, err))
			return nil
		}

		// A remote retained message arrives again after every outage, so its dead letter needs a
		// stable ID.
		if m.Stored {
			sum := sha256.Sum256(append([]byte(m.Topic+"\x00"), m.Payload...))
			cmd.Message.Topic = fmt.Sprintf("%s%s%x", bridges.RefusedTopics(in.spec.Name), incomingID, sum[:13])
		}
	}
	cmd.Source, cmd.Offset = m.Source, m.Offset
	return cmd
}

// translate returns the import for a received message, or nil if that is to be ignored. The error says
// why the node would refuse it from a client.
func (in *inbox) translate(m *connector.Incoming) (_ *command.Import, invalid error) {
	cmd := &command.Import{Name: in.spec.Name, Term: in.term, Message: command.Message(m.Message)}
	to := &cmd.Message
	to.Properties = mqtt.WithoutInstructions(to.Properties) // else a bridge could take them to a cluster that obeys
	if m.From >= 0 {
		rule := &in.plan.In[m.From]
		to.Topic, to.QoS = rule.Map(spec.Fields{Topic: m.Topic, Name: m.Name, Key: m.Key}), rule.QoSOf(m.QoS)
		to.Retain = rule.RetainOf(to.Retain)
	}
	route := connector.Route(m.Properties, connector.ViaMark, connector.FetchedMark)
	returns := slices.Contains(route, in.cfg.Cluster)
	if m.Stored && !in.setCondition(cmd, m, returns) || !m.Stored && returns {
		return nil, nil
	}
	if !to.Retain && !in.setTracking(cmd, m) {
		return nil, nil
	}

	invalid = cmp.Or(m.Invalid, in.cfg.Stream.Check(to))
	if strings.HasPrefix(to.Topic, "$") && (m.From >= 0 || !topic.Match(programReplies, to.Topic)) {
		invalid = errors.New("the topic begins with $")
	} else if len(route) == connector.MaxRoute {
		invalid = errLongRoute
	}
	if m.From >= 0 { // a Redis worker's reply (From < 0) is a new message, and has passed no cluster
		to.Properties = connector.Fetched(to.Properties, m.Cluster, in.cfg.Cluster)
	}
	return cmd, invalid
}

// submitter returns the key under which the fair scheduler queues this owner's imports, as if they
// came from one client. The key's number counts down from the maximum, so that it differs from the
// numbers of real clients.
func (o *owner) submitter() fair.Key { return fair.Key{Client: math.MaxUint64 - o.term} }
