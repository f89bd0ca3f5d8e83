package broker

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// New rules can overtake a command that the old ones allowed. They can also change the role of this
// node's programs: these are the operator on an administrator, and elsewhere the user that is named
// like the node.

// errNewRole makes a client connect again, to be judged by the new rules.
var errNewRole = cause.TrustChanged.ErrWithCode(mqtt.ServerUnavailable, "trust.toml has changed; connect again")

// programUser returns the user as which this node's programs connect now; "" is the operator.
func (b *Broker) programUser() string { return b.config.Trust().ProgramUser(b.config.Node()) }

// hasOutdatedRole reports whether the client is a program that would now connect as another user.
func (c *client) hasOutdatedRole() bool { return c.program != nil && c.user != c.broker.programUser() }

// followTrust applies new rules, if there are any. The state machine takes away what they forbid, so
// only what they give is left to do.
func (d *dispatcher) followTrust() {
	last, trust := d.trust, d.broker.config.Trust()
	if trust == last {
		return
	}
	d.trust = trust
	d.broker.config.Logins.NodesChanged()
	if trust.Index() == last.Index() {
		return
	}

	for _, c := range d.byID {
		if c.hasOutdatedRole() {
			c.sendAway(cause.TrustChanged, "")
		} else {
			c.rejoin(d.machine)
			d.indexGroups(c)
		}
	}
}

// refuseOvertaken refuses a client whose CONNECT was Forbidden. The will may be nil.
func (c *client) refuseOvertaken(will *command.Message) {
	why := c.forbidsConnect(will)
	if why == nil { // the rules have changed once more
		c.refuse(errNewRole)
		return
	}
	c.refuse(c.connectRefusal(why))
}

// closeForbidden closes a connection that new rules have ended or taken out of a group or queue, or
// one of whose commands they have overtaken. That command gets no answer.
func (c *client) closeForbidden() {
	told := explanation{reason: "trust.toml has changed, and forbids this connection's request, group, queue or claim"}
	if c.hasOutdatedRole() {
		told.reason = "trust.toml has changed the user as which this node's programs connect"
	} else if why := c.forbidsConnect(nil); why != nil {
		told = why.explanation()
	}

	wasOpen := c.closeExplained(cause.TrustChanged, mqtt.NotAuthorized, told)
	if wasOpen {
		c.broker.counters.Expelled.Add(1)
		c.logRefusal("connection closed by trust.toml", zap.String("reason", told.reason))
	}
}

// announceLostShare tells a returning client that its session has lost a subscription. Closing the
// connection instead would hold up the messages that it may still have.
func (c *client) announceLostShare(ack *mqtt.Connack) {
	told := *ack
	told.ReasonString = "trust.toml has taken this session out of a group or queue; subscribe again"
	told.UserProperties = ack.UserProperties.Add(mqtt.TrustProperty, trust.KeyTake)
	if c.outbox.fits(len(told.Append(nil, c.version))) { // [MQTT-3.2.2-19]
		*ack = told
	}
}
