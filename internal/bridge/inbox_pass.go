package bridge

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Passer delivers messages on this node while it cannot order them. The broker implements it.
type Passer interface {
	// PassOn delivers a message of the client id from, without ordering it.
	PassOn(from string, m command.Message)
	// OrderImports is Stream.Order, but withholds an import from this node's subscribers if it is
	// overtaken when it is applied. Another goroutine calls that function.
	OrderImports(
		ctx context.Context, from fair.Key, overtaken func(command.Command) bool, imports ...command.Command,
	) ([]effect.Outcome, error)
	// StalledWithin reports whether the node is stalled, or was so within the given time.
	StalledWithin(ago time.Duration) bool
}

// PassOn implements connector.Passer.
func (in *inbox) PassOn(m *connector.Incoming) (passed bool) {
	passer := in.cfg.Passer
	if passer == nil || !mayPass(m) || in.hasMemory() && !passer.StalledWithin(0) || in.state().Paused {
		return false
	}

	_ = in.guard(m.Topic, func() error { // Take meets the same bug, and reports it
		cmd, invalid := in.translate(m)
		passed = cmd != nil && invalid == nil && isFleeting(cmd)
		if passed {
			in.lastPass.Store(new(time.Now()))
			passer.PassOn(in.client, cmd.Message)
			in.received.Add(1)
		}
		return nil
	})
	return passed
}

func (in *inbox) mayBeOvertaken(m *connector.Incoming, cmd *command.Import) bool {
	return in.cfg.Passer != nil && mayPass(m) && isFleeting(cmd) && !m.Received.IsZero()
}

// arrivals has the imports that may be overtaken, each with the time at which its message arrived.
type arrivals map[command.Command]time.Time

// isOvertaken reports whether an import has waited through a stall, or while a later message was passed on.
func (in *inbox) isOvertaken(cmd command.Command, fleeting arrivals) bool {
	arrived, mayBe := fleeting[cmd]
	if !mayBe {
		return false
	}

	lastPass := in.lastPass.Load()
	return lastPass != nil && lastPass.After(arrived) || in.cfg.Passer.StalledWithin(time.Since(arrived))
}

// withoutOvertaken removes the imports that are overtaken already, so that they take no room.
func (in *inbox) withoutOvertaken(all []command.Command, fleeting arrivals) []command.Command {
	kept := slices.DeleteFunc(all, func(cmd command.Command) bool { return in.isOvertaken(cmd, fleeting) })
	if dropped := len(all) - len(kept); dropped > 0 {
		in.log.Info("bridge drops messages at QoS 0 that have waited too long", zap.Int("count", dropped))
	}
	return kept
}

// submit orders imports. One may still be overtaken until it is applied.
func (in *inbox) submit(ctx context.Context, imports []command.Command, fleeting arrivals) ([]effect.Outcome, error) {
	if len(fleeting) == 0 {
		return in.cfg.Stream.Order(ctx, in.submitter(), imports...)
	}

	overtaken := func(cmd command.Command) bool { return in.isOvertaken(cmd, fleeting) }
	return in.cfg.Passer.OrderImports(ctx, in.submitter(), overtaken, imports...)
}

// mayPass reports whether the remote system expects nothing of a message but one attempt.
func mayPass(m *connector.Incoming) bool {
	return m.QoS == 0 && m.From >= 0 && m.Source == "" && !m.Stored
}

func isFleeting(cmd *command.Import) bool { return cmd.Message.QoS == 0 && !cmd.Message.Retain }
