package broker

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// cancelledProperty is the user property that answers foxmq-cancel: 1 if a timer was waiting,
// otherwise 0.
const cancelledProperty = "foxmq-cancelled"

// normalUser returns the command.Timer.NormalUser of the client's timers.
func (c *client) normalUser() string {
	name := c.handshake.userSecrecy.show(users.Normal(c.user), credential)
	switch {
	case name == c.shownUser() || !c.broker.supports(level.NormalNames):
		return ""
	case len(name) > command.MaxBanValue:
		return logging.Alias(name) // a ban cannot have so long a name either
	}
	return name
}

// holdsBackTimer reports whether a publish cancels a timer, or replaces one on the same topic. If a
// full bridge refused that publish, the timer would fire.
func (c *client) holdsBackTimer(in *instructed, to string) (does bool) {
	if in == nil || in.Timer == nil || in.Timer.Name == "" {
		return false
	}

	// The publish that sets the timer may not be applied yet.
	if !in.Timer.Cancel {
		if err := c.publisher.awaitAll(); err != nil {
			return false
		}
	}

	c.source.Pause()
	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		does = in.Timer.Cancel || m.HasTimer(c.routes.name, in.Timer.Name, to)
	})
	return does
}
