package broker

import (
	"errors"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
)

// A subscription silently leaves out the topics that its client may not read. A library's secondary
// connection has its own client id, and so may lack topics that its program is allowed. It gets a
// refusal instead. The rights of the main id would let it evade bans and bound ids.
// It is also told when a subscription loses its permission, since its program would wait for ever.

var errSecondary = errors.New(mqtt.SecondaryRefusal)

// maxPerClient bounds how often mayMiss goes through a client's rules.
const maxPerClient = 16

// mayMiss reports whether a valid subscription may leave out topics that the client could read under
// another id.
func (c *client) mayMiss(s mqtt.Subscription) bool {
	rights := c.standing().rights
	lacksSome := func(filter string) bool {
		_, all := rights.MayRead(c.user, c.id, filter, s.QoS)
		return !all
	}

	// A queue is permitted as a whole, and keeps its jobs.
	_, wanted, _ := topic.Parse(s.Filter)
	if topic.IsQueue(s.Filter) || !lacksSome(wanted) {
		return false
	}
	if c.standing().byClientID {
		return true
	}

	filters := rights.PerClient(c.user)
	filters = slices.DeleteFunc(filters, func(filter string) bool { return !topic.Overlaps(filter, wanted) })
	return len(filters) > maxPerClient || slices.ContainsFunc(filters, lacksSome)
}

// hasLost reports whether the client's rights now deny a subscription at every QoS.
func (c *client) hasLost(s mqtt.Subscription) bool {
	// A resumed session would drop its unacknowledged messages, and the whole group would lose them.
	if strings.HasPrefix(s.Filter, topic.SharePrefix) {
		return false
	}
	if s.Filter == topic.Result || s.Filter == topic.Snapshot { // these need no permission
		return false
	}

	for qos := range byte(3) {
		q := users.Question{Subscribe: true, Topic: s.Filter, QoS: qos, Plain: !topic.IsQueue(s.Filter)}
		if c.decide(&q).May {
			return false
		}
	}
	return true
}

// checkSecondary returns the reason code for a secondary connection's subscription, given the code
// that any other client would get.
func (r *request) checkSecondary(s *mqtt.Subscription, code mqtt.ReasonCode) mqtt.ReasonCode {
	switch {
	case code == mqtt.NotAuthorized && r.client.mayMiss(*s):
		r.explanation = explain(errSecondary)
	case code.Failed():
	case r.client.mayMiss(*s):
		return r.refusal(mqtt.NotAuthorized, errSecondary)
	default:
		r.secondary = append(r.secondary, *s)
	}
	return code
}

// explainMissingQueue keeps a worker that may join a queue, but not create it, from taking its refusal
// for a lost permission.
func (r *request) explainMissingQueue(s *mqtt.Subscription) {
	c := r.client
	if c.handshake.secondary && c.mayJoin(s.Filter, s.QoS, true) && !c.mayJoin(s.Filter, s.QoS, false) {
		r.explanation = explain(errors.New(mqtt.MissingQueue))
	}
}

// recheckSecondary checks a secondary connection's subscriptions after a change of its rights. It
// must not be called when a session is resumed, or the client could never unsubscribe.
func (c *client) recheckSecondary() {
	if !c.handshake.secondary {
		return
	}

	var all []mqtt.Subscription
	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		for s := range m.ViewSubscriptions(c.id) {
			all = append(all, mqtt.Subscription{Filter: s.Filter, QoS: s.QoS})
		}
		for filter, s := range c.routes.subscriptions {
			all = append(all, mqtt.Subscription{Filter: filter, QoS: s.qos})
		}
		for _, s := range c.routes.reading {
			all = append(all, mqtt.Subscription{Filter: s.Filter, QoS: s.QoS})
		}

		// A job that was denied under the new rights may have suspended the worker already.
		for _, name := range m.SuspendedFrom(c.id) {
			if joined, ok := m.Membership(c.id, name); ok {
				all = append(all, mqtt.Subscription{Filter: joined.Filter, QoS: joined.QoS})
			}
		}
	})
	c.closeIfMissing(all)
}

// recheckSecondary covers a change of rights between the check of a SUBSCRIBE and its effect.
func (r *request) recheckSecondary() {
	if r.client.checkDeliveries.Load() {
		r.client.closeIfMissing(r.secondary)
	}
}

// closeIfMissing closes the connection, since MQTT cannot withdraw a subscription. The client learns
// which one is refused when it subscribes again.
func (c *client) closeIfMissing(subscriptions []mqtt.Subscription) {
	if slices.ContainsFunc(subscriptions, c.mayMiss) || slices.ContainsFunc(subscriptions, c.hasLost) {
		c.expel(cause.LoginRevoked)
	}
}
