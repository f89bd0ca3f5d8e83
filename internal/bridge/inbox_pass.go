package bridge

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// Passer delivers messages on this node while it cannot order them. The broker implements it.
type Passer interface {
	// PassOn delivers a message of the client id from, without ordering it.
	PassOn(from string, m command.Message)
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

// withoutOvertaken removes the fleeting commands that have waited through a stall, or while later ones
// were passed on. The map has the times of their arrival.
func (in *inbox) withoutOvertaken(all []command.Command, fleeting map[command.Command]time.Time) []command.Command {
	lastPass := in.lastPass.Load()
	return slices.DeleteFunc(all, func(cmd command.Command) bool {
		arrived, isFleeting := fleeting[cmd]
		passedSince := lastPass != nil && lastPass.After(arrived)
		return isFleeting && (passedSince || in.cfg.Passer.StalledWithin(time.Since(arrived)))
	})
}

// mayPass reports whether the remote system expects nothing of a message but one attempt.
func mayPass(m *connector.Incoming) bool {
	return m.QoS == 0 && m.From >= 0 && m.Source == "" && !m.Stored
}

func isFleeting(cmd *command.Import) bool { return cmd.Message.QoS == 0 && !cmd.Message.Retain }
