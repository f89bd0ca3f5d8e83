package bridge

import (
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
			passer.PassOn(in.client, cmd.Message)
			in.received.Add(1)
		}
		return nil
	})
	return passed
}

// isOvertaken reports whether a message has waited in the connector through a stall, during which
// later ones were passed on.
func (in *inbox) isOvertaken(m *connector.Incoming, cmd *command.Import) bool {
	waited := in.cfg.Passer != nil && mayPass(m) && isFleeting(cmd) && !m.Received.IsZero()
	return waited && in.cfg.Passer.StalledWithin(time.Since(m.Received))
}

// mayPass reports whether the remote system expects nothing of a message but one attempt.
func mayPass(m *connector.Incoming) bool {
	return m.QoS == 0 && m.From >= 0 && m.Source == "" && !m.Stored
}

func isFleeting(cmd *command.Import) bool { return cmd.Message.QoS == 0 && !cmd.Message.Retain }
