package broker

import (
	"iter"
	"net/netip"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// View gives operators read access to a client of this node. Views are made and used on the
// goroutine that applies ordered commands, in functions given to State.Do. An iteration may be
// continued in a later call of State.Do.
type View struct{ c *client }

// Views returns the connected clients, in no order.
func (b *Broker) Views() iter.Seq[View] {
	return func(yield func(View) bool) {
		for _, c := range b.byID {
			if !c.endedInStream.Load() && !yield(View{c}) {
				return
			}
		}
	}
}

// Subscribers returns the client id of each local subscription that matches a topic. An id may
// appear several times.
func (b *Broker) Subscribers(topic string) (ids []string) {
	b.trie.Match(topic, func(c *client, _ subscription) { ids = append(ids, c.id) })
	return ids
}

// View returns a client, if it is connected to this node.
func (b *Broker) View(id string) (View, bool) {
	c := b.byID[id]
	return View{c}, c != nil && !c.endedInStream.Load()
}

// ID returns the client id.
func (v View) ID() string { return v.c.id }

// User returns the user's name, "" for an anonymous client.
func (v View) User() string { return v.c.shownUser() }

// Address returns the client's IP address, or zero if it has none.
func (v View) Address() netip.Addr { return v.c.address }

// Port returns the client's port, or 0 if it has none.
func (v View) Port() uint16 {
	at, _ := netip.ParseAddrPort(v.c.conn.RemoteAddr().String())
	return at.Port()
}

// Listener returns the name of the client's listener, or "" if an embedding program has handed it over.
func (v View) Listener() string { return v.c.listener.name }

// Version returns the client's version of MQTT.
func (v View) Version() mqtt.Version { return v.c.version }

// CleanStart reports whether the client's CONNECT had the Clean Start flag.
func (v View) CleanStart() bool { return v.c.handshake.clean }

// Bridge reports whether the client is another broker.
func (v View) Bridge() bool { return v.c.bridge }

// KeepAlive returns the keep alive in seconds, as granted.
func (v View) KeepAlive() uint16 { return v.c.keepAlive }

// Since returns the time at which the connection was accepted, by the system's clock as it is now.
func (v View) Since() time.Time {
	b := v.c.broker

	// Whole seconds keep the result the same from one call to the next.
	step := time.Since(b.started.Round(0)) - time.Duration(b.elapsed())
	return b.started.Add(time.Duration(v.c.since) + step.Truncate(time.Second)).UTC()
}

// Received returns the counts of messages and bytes that the client has sent.
func (v View) Received() Traffic { return v.c.received.read(v.c.since, v.c.broker.elapsed()) }

// Sent returns the counts of messages and bytes that were sent to the client.
func (v View) Sent() Traffic { return v.c.sent.read(v.c.since, v.c.broker.elapsed()) }

// Dropped returns how many messages at QoS 0 were dropped because the client's queue was full.
func (v View) Dropped() uint64 { return v.c.dropped.Load() }

// Load returns how many messages wait in the client's queue, and how many were sent and are not
// acknowledged yet.
func (v View) Load() (queued, inFlight int) {
	return v.c.outbox.load()
}

// Messages returns the first queued messages and the first unacknowledged ones, up to the given
// number of each.
func (v View) Messages(most int) (queued []effect.Delivery, inFlight []session.Flight) {
	return v.c.outbox.messages(most)
}

// SubscriptionCount returns how many subscriptions the method Subscriptions returns.
func (v View) SubscriptionCount() (count int) {
	if !v.c.persistent {
		return len(v.c.routes.subscriptions)
	}

	for range v.Subscriptions() {
		count++
	}
	return count
}

// Subscriptions returns the client's local subscriptions (those that only this node keeps), in
// no order.
func (v View) Subscriptions() iter.Seq[command.Subscription] {
	return func(yield func(command.Subscription) bool) {
		for filter, s := range v.c.routes.subscriptions {
			storedWatch := v.c.persistent && v.c.broker.machine.Subscribed(v.c.id, filter)
			if !storedWatch && !yield(s.view(filter)) {
				return
			}
		}
	}
}

// Subscription returns the client's local subscription with this filter, if there is one.
func (v View) Subscription(filter string) (command.Subscription, bool) {
	s, ok := v.c.routes.subscriptions[filter]
	return s.view(filter), ok
}

func (s *subscription) view(filter string) command.Subscription {
	return command.Subscription{
		Filter:            filter,
		QoS:               s.qos,
		NoLocal:           s.noLocal,
		RetainAsPublished: s.retainAsPublished,
		Order:             s.order,
		Sender:            s.sender,
	}
}
