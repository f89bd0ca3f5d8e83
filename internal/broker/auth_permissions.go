package broker

import (
	"context"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/broker/rights"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Authorizer decides what a client may do, based on its user name and its client id.
type Authorizer = users.Rights

// rights returns what the client may do by its latest login.
func (c *client) rights() rights.Client {
	return rights.Client{
		User:     c.user,
		ID:       c.id,
		Rules:    c.standing().rights,
		Program:  c.program != nil,
		Settings: c.broker.rightsSettings(),
	}
}

func (b *Broker) rightsSettings() rights.Settings {
	return rights.Settings{Sparkplug: b.config.Sparkplug, Level: b.config.Level}
}

// decide checks a permission of the client. It changes q.
func (c *client) decide(q *users.Question) users.Verdict {
	r := c.rights()
	return r.Decide(q)
}

// mayPublish reports whether the client may publish a message. The argument empty is true if the
// message has no payload.
func (c *client) mayPublish(name string, qos byte, retain, empty bool) bool {
	// Most publishes end here, without the cost of making a rights.Client.
	if !strings.HasPrefix(name, "$") {
		return c.standing().rights.MayPublish(c.user, c.id, name, qos, retain)
	}

	// On the topic of a notice, a program may only delete a message from before it was reserved.
	if empty && c.program != nil && topic.IsNotice(name) && !c.stillRetained(name) {
		return false
	}

	r := c.rights()
	return r.MayPublish(name, qos, retain, empty)
}

// mayJoin reports whether the client may subscribe to $queue/name/filter. The argument exists is
// false if the work queue must be created.
func (c *client) mayJoin(filter string, qos byte, exists bool) bool {
	return c.decide(&users.Question{Subscribe: true, Topic: filter, QoS: qos, NewQueue: !exists}).May
}

// mayGet reports whether the client may be sent a message. The argument queue names the message's
// work queue, or "".
func (c *client) mayGet(m *command.Message, queue string) bool {
	if queue == "" {
		unchecked := !c.checkDeliveries.Load() && !strings.HasPrefix(m.Topic, "$")
		return unchecked || m.Direct || c.mayReceive(m.Topic, m.Properties)
	}

	permitted := !c.checkDeliveries.Load() || c.standing().rights.MayTake(c.user, c.id, queue, m.Topic)
	if permitted && c.mayReceiveOriginal(m.Topic, m.Properties) {
		return true
	}
	c.broker.counters.DeniedDeliveries.Add(1)
	return false
}

// UsersChanged applies the current users and permissions to connected clients. Call it after any
// change to them, or to the results of Logins.Access, AllowsAnonymous, IgnoresNames and UserLimits.
// Clients whose login has become invalid are disconnected (0x87). Publishes and new subscriptions
// are always checked; from now on deliveries for older subscriptions are checked too. It does not
// block. If it is called on the goroutine that applies ordered commands, it takes effect at the
// same stream position on all nodes.
func (b *Broker) UsersChanged() {
	b.userQuotas.Refresh()
	for _, c := range b.conns.all() {
		if c.outbox.isConnected() { // a client that is still connecting has its login checked during the handshake
			c.checkDeliveries.Store(true)
			c.recheckLogin()
		}
	}
	b.usersChanged.Raise()
}

// followUsers applies the new permissions to the clients' subscriptions after each UsersChanged,
// until ctx ends.
func (b *Broker) followUsers(ctx context.Context) {
	for pace.Await(ctx, b.usersChanged) {
		for _, c := range b.conns.all() {
			if c.outbox.isConnected() {
				c.recheckSubscriptions()
			}
		}
	}
}

// recheckSubscriptions applies new permissions to the client's subscriptions.
func (c *client) recheckSubscriptions() {
	c.recheckSecondary()
	c.leaveGroups()
	c.recheckResync()
}

// recheckLogin disconnects a client that could no longer log in, because its user is gone or has a
// new password, anonymous clients are no longer allowed, or it is barred. Only the last applies to
// logins by hook without an Account.
func (c *client) recheckLogin() {
	c.recheckWill()
	if c.standing().revoked() || c.isBarred(c.user) {
		c.expel(cause.LoginRevoked)
	}
}

// leaveGroups suspends or removes the client's shared subscriptions that are no longer permitted, so
// that their messages go to the other subscribers instead of being lost. It disconnects the client if
// a claim is no longer permitted, and lets it rejoin the groups and queues that are permitted again.
func (c *client) leaveGroups() {
	var denied []string
	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		denied = slices.DeleteFunc(m.Shares(c.id), func(filter string) bool {
			_, suspended := m.Member(c.id, filter)
			return suspended || c.mayShare(filter)
		})
		c.rejoin(m)
		c.broker.indexGroups(c)
		for name := range c.claims() {
			c.recheckClaim(name)
		}
	})
	c.unsubscribe(denied)
}

// recheck suspends or removes the shared subscriptions of a SUBSCRIBE if the client has lost its
// permission while the request was being ordered.
func (r *request) recheck() {
	c := r.client
	if r.isUnsubscribe || !c.checkDeliveries.Load() {
		return
	}
	denied := slices.DeleteFunc(r.shared, c.mayShare)
	c.unsubscribe(denied)
}

// mayShare reports whether the client may join a shared subscription or a work queue at one QoS
// level at least.
func (c *client) mayShare(filter string) bool {
	// If only this node is forbidden, the session keeps the subscription for another one.
	if c.takeVerdict(filter) == trust.NoTake {
		return false
	}

	if topic.IsQueue(filter) {
		return c.mayJoin(filter, 0, true) || c.mayJoin(filter, 1, true) || c.mayJoin(filter, 2, true)
	}
	return c.maySubscribe(filter, 0) || c.maySubscribe(filter, 1) || c.maySubscribe(filter, 2)
}

// unsubscribe suspends, or else removes, subscriptions that the cluster's state machine keeps for the client.
func (c *client) unsubscribe(filters []string) {
	filters = c.suspend(filters)
	if len(filters) == 0 {
		return
	}
	c.outbox.submit(&command.Unsubscribe{Connection: c.number, Filters: filters}, effect.Token{Owner: &unanswered{c}})
}

// mayReceive reports whether the client may be sent a message on the topic. The topic is checked
// only if checkDeliveries is set: when one of the client's filters also matches topics that the
// client may not read, or permissions have changed since it subscribed.
func (c *client) mayReceive(name string, properties []byte) bool {
	permitted := !c.checkDeliveries.Load() || c.standing().rights.MayReceive(c.user, c.id, name)
	if permitted && c.mayReceiveOriginal(name, properties) {
		return true
	}
	c.denyDelivery(name)
	return false
}

// mayReceiveOriginal checks a message that may be a copy of one on another topic.
func (c *client) mayReceiveOriginal(name string, properties []byte) bool {
	if !strings.HasPrefix(name, "$") { // all copies are on reserved topics
		return true
	}

	r := c.rights()
	return r.MayReceiveOriginal(name, properties)
}
