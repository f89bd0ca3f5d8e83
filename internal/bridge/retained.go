package bridge

import (
	"cmp"
	"context"
	"hash/maphash"
	"math"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
)

const (
	maxConfirmed = 1 << 21 // bound on retainedSync.confirmed: twice the most retained messages that a cluster keeps
	scanSteps    = 1024    // retained messages to examine per Node.Do call, which blocks the state machine
)

var seed = maphash.MakeSeed()

// retainedSync tracks how a new connection brings our copies of the remote broker's retained
// messages up to date. inbox.ordering guards it.
type retainedSync struct {
	began uint64 // the stream index at the last Begin; 0 while the machine level is below level.BridgeRefreshes

	// The last index at which our copies of the remote retained messages were current, as of the
	// first Begin.
	inStepAt uint64

	position uint64 // the bridge's position at the first Begin

	// Hashes of local topics whose remote retained message has arrived; nil after Finish or if
	// too many.
	confirmed map[uint64]bool

	inStep bool // Finish has recorded that both brokers have the same retained messages
}

// Begin implements connector.Mirror.
func (in *inbox) Begin() bool {
	in.ordering.Lock()
	defer in.ordering.Unlock()
	if in.began == 0 {
		in.inStepAt = in.state().InStepAt
		in.position, _ = in.window.progress()
	}
	_ = in.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		if m.Level() >= level.BridgeRefreshes {
			in.began, in.confirmed = m.Index(), map[uint64]bool{}
		}
	})
	return in.began != 0
}

// Retains implements connector.Mirror.
func (in *inbox) Retains(from int) bool { return in.plan.In[from].RetainOf(true) }

// setCondition sets the condition under which cmd, the import of a remote retained message, takes
// effect. It returns false if the message must be ignored. The argument `returns` says that the
// message has been in this cluster before.
func (in *inbox) setCondition(cmd *command.Import, m *connector.Incoming, returns bool) bool {
	in.ordering.Lock()
	defer in.ordering.Unlock()
	if len(in.confirmed) == maxConfirmed {
		in.confirmed = nil
	} else if in.confirmed != nil {
		in.confirmed[maphash.String(seed, cmd.Message.Topic)] = true
	}
	switch out := in.plan.Match(cmd.Message.Topic); {
	case !cmd.Message.Retain: // it is not retained here, so there is no local value to compare it with
		return !returns
	case in.began == 0:
		cmd.IfAbsent = true
		return !returns
	case returns:
		// The remote value came from us, but we may have imported an older remote value since;
		// replace only such an import.
		cmd.Refresh, cmd.Since = command.OwnOnly, math.MaxUint64
	case out != nil && out.RetainOf(true) && out.Map(spec.Fields{Topic: cmd.Message.Topic}) == m.Topic:
		cmd.Refresh, cmd.Since = command.TwoWay, min(in.inStepAt, in.position)
	default:
		cmd.Refresh, cmd.Since = command.OneWay, in.inStepAt
	}
	return true
}

// setTracking keeps an import that is not retained here from repeating a remote retained message. It
// returns false if the message must be ignored.
func (in *inbox) setTracking(cmd *command.Import, m *connector.Incoming) bool {
	if !m.Tracked {
		return !m.Renewed
	}

	// Below that level, a repetition is better than the loss of a new message.
	if in.canTrack() {
		cmd.Tracked = bridges.RemoteTopicID(m.Topic)
		cmd.IfChanged = m.Renewed
	}
	return true
}

// canTrack asks the state machine only until the level has risen, since that blocks it.
func (in *inbox) canTrack() bool {
	if !in.tracking.Load() {
		in.tracking.Store(in.Level() >= level.TrackedValues)
	}
	return in.tracking.Load()
}

func (in *inbox) unconfirmed(name string) bool {
	in.ordering.Lock()
	defer in.ordering.Unlock()
	return in.confirmed != nil && !in.confirmed[maphash.String(seed, name)]
}

// Unconfirmed implements connector.Mirror.
func (in *inbox) Unconfirmed() (names []string) {
	for after, more := "", true; more; {
		var imported []string
		steps := scanSteps
		err := in.cfg.Node.Do(func(m *replica.Machine) {
			after, more = m.SomeRetained("#", after, &steps, func(r replica.Retained) bool {
				if r.ClientID == in.client && r.Index <= in.began {
					imported = append(imported, r.Message.Topic)
				}
				return true
			})
		})
		if err != nil {
			return nil
		}
		for _, name := range imported {
			if in.unconfirmed(name) {
				names = append(names, in.remoteTopics(name)...)
			}
		}
	}
	return names
}

// localTopic returns the local topic for a remote topic. It returns "" if no rule matches, or if
// the rule is a shared subscription.
func (in *inbox) localTopic(name string) string {
	for i := range in.plan.In {
		if group, filter, _ := topic.Parse(in.plan.In[i].From); topic.ValidName(name) && topic.Match(filter, name) {
			if group != "" {
				break
			}
			return in.plan.In[i].Map(spec.Fields{Topic: name, Name: name})
		}
	}
	return ""
}

// remoteTopics is the inverse of localTopic, for rules without wildcards and rules that only change
// a prefix.
func (in *inbox) remoteTopics(ours string) (names []string) {
	for i := range in.plan.In {
		name := in.plan.In[i].From
		prefix, placeholder, _ := strings.Cut(cmp.Or(in.plan.In[i].To, "{topic}"), "{")
		switch rest := strings.TrimPrefix(ours, prefix); {
		case topic.ValidName(name):
		case placeholder == "topic}" || placeholder == "name}":
			name = rest
		case placeholder == "#}":
			name = strings.TrimSuffix(name, "#") + rest
		}
		if in.localTopic(name) == ours {
			names = append(names, name)
		}
	}
	return names
}

// Finish implements connector.Mirror.
func (in *inbox) Finish(ctx context.Context, asked []string, cluster string) error {
	var commands []command.Command
	for _, name := range asked {
		if ours := in.localTopic(name); in.unconfirmed(ours) {
			commands = append(commands, &command.Import{
				Name: in.spec.Name, Term: in.term, Refresh: command.OwnOnly, Since: in.began + 1,
				Message: command.Message{
					Topic:      ours,
					Properties: connector.Fetched(nil, cluster, in.cfg.Cluster),
					QoS:        1,
					Retain:     true,
				},
			})
		}
	}
	if err := in.order(ctx, commands, nil); err != nil {
		return err
	}
	in.ordering.Lock()
	defer in.ordering.Unlock()
	in.confirmed, in.inStep = nil, !in.closed
	if in.inStep {
		in.steer(ctx, command.SteerBridge{Action: command.InStep, Term: in.term})
	}
	return nil
}
