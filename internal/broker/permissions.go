package broker

import (
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
)

// Authorizer knows permissions by user and client id.
type Authorizer = users.Rights

// everythingAllowed is the default Authorizer.
type everythingAllowed struct{}

func (everythingAllowed) MayPublish(_, _, _ string, _ byte, _ bool) bool { return true }
func (everythingAllowed) MayAddress(_, _, _ string, _ byte, _ bool) bool { return true }
func (everythingAllowed) MayRead(_, _, _ string, _ byte) (bool, bool)    { return true, true }
func (everythingAllowed) MayReceive(_, _, _ string) bool                 { return true }
func (everythingAllowed) MayJoin(_, _, _, _ string, _ byte) (bool, bool) { return true, true }
func (everythingAllowed) MayTake(_, _, _, _ string) bool                 { return true }
func (everythingAllowed) MayAskReceipt(_, _, _ string, _ byte) bool      { return true }

// decide checks a permission of the client, with the same function that `foxmq user may` uses.
func (c *client) decide(q users.Question) users.Verdict {
	q.User, q.Client, q.Program = c.user, c.id, c.program != nil
	return q.Decide(c.may)
}

// mayPublish reports whether the client may publish a message. Empty says that the message has no payload.
func (c *client) mayPublish(name string, qos byte, retain, empty bool) bool {
	plain := isReserved(name) && !c.broker.hasQueues()
	return c.decide(users.Question{Topic: name, QoS: qos, Retain: retain, Empty: empty, Plain: plain}).May
}

// mayJoin reports whether the client may subscribe to $queue/name/filter.
func (c *client) mayJoin(filter string, qos byte, exists bool) bool {
	return c.decide(users.Question{Subscribe: true, Topic: filter, QoS: qos, NewQueue: !exists}).May
}

// mayGet reports whether the client may be sent a message. Queue is the work queue that the message comes from, or "".
func (c *client) mayGet(m *replica.Message, queue string) bool {
	if queue == "" {
		return m.Direct || c.mayReceive(m.Topic, m.Properties)
	}
	if (!c.screened.Load() || c.may.MayTake(c.user, c.id, queue, m.Topic)) && c.mayReceiveOriginal(m.Topic, m.Properties) {
		return true
	}
	c.broker.counters.deniedDeliveries.Add(1)
	return false
}
