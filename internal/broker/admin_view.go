package broker

import (
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/container"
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

// Version returns the client's version of MQTT.
func (v View) Version() mqtt.Version { return v.c.version }

// CleanStart reports whether the client's CONNECT had the Clean Start flag.
func (v View) CleanStart() bool { return v.c.handshake.clean }

// Bridge reports whether the client is another broker.
func (v View) Bridge() bool { return v.c.bridge }

// KeepAlive returns the keep alive in seconds, as granted.
func (v View) KeepAlive() uint16 { return v.c.keepAlive }

// Since returns the time at which the connection was accepted.
func (v View) Since() time.Time { return v.c.broker.started.Add(time.Duration(v.c.since)).UTC() }

// Received returns the counts of messages and bytes that the client has sent.
func (v View) Received() Traffic { return v.c.received.read(v.c.since, v.c.broker.elapsed()) }

// Sent returns the counts of messages and bytes that were sent to the client.
func (v View) Sent() Traffic { return v.c.sent.read(v.c.since, v.c.broker.elapsed()) }

// Dropped returns how many messages at QoS 0 were dropped because the client's queue was full.
func (v View) Dropped() uint64 { return v.c.dropped.Load() }

// Load returns how many messages wait in the client's queue, and how many were sent and are not
// acknowledged yet.
func (v View) Load() (queued, inFlight int) {
	o := &v.c.outbox
	o.whileConnected(func() {
		queued, inFlight = o.session.Load()
		queued += o.unorderedLoad()
		if unread := o.unread(); unread > 0 {
			queued += unread - 1 // their placeholder is counted already
		}
	})
	return queued, inFlight
}

// Messages returns the first queued messages and the first unacknowledged ones, up to the given
// number of each.
func (v View) Messages(most int) (queued []replica.Delivery, inFlight []session.Flight) {
	o := &v.c.outbox
	o.whileConnected(func() {
		queued = v.queued(most)
		for f := range o.session.Flights() {
			inFlight = append(inFlight, f)
			if len(inFlight) == most {
				break
			}
		}
	})
	return queued, inFlight
}

// queued returns the first messages that wait to be sent. The caller holds outbox.mu.
func (v View) queued(most int) (queued []replica.Delivery) {
	o, r := &v.c.outbox, v.c.resumed
	older := 0 // how many of the listed messages precede the unread ones of a resumed session
	for e := range o.session.Queue() {
		queued = append(queued, replica.Delivery{Message: e.Message.message, QoS: e.QoS, Retain: e.Retain})
		if r != nil && e.Numbered && e.Number < r.next {
			older = len(queued)
		}
		if len(queued) == most {
			break
		}
	}
	if o.unread() == 0 {
		return queued
	}

	w, _ := r.window(most)
	unread := container.Map(w.Deliveries, func(u replica.Unfinished) replica.Delivery { return *u.Delivery })
	queued = slices.Insert(queued, older, unread...)
	return queued[:min(len(queued), most)]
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
func (v View) Subscriptions() iter.Seq[replica.Subscription] {
	return func(yield func(replica.Subscription) bool) {
		for filter, s := range v.c.routes.subscriptions {
			storedWatch := v.c.persistent && v.c.broker.machine.Subscribed(v.c.id, filter)
			if !storedWatch && !yield(s.view(filter)) {
				return
			}
		}
	}
}

// Subscription returns the client's local subscription with this filter, if there is one.
func (v View) Subscription(filter string) (replica.Subscription, bool) {
	s, ok := v.c.routes.subscriptions[filter]
	return s.view(filter), ok
}

func (s *subscription) view(filter string) replica.Subscription {
	return replica.Subscription{
		Filter:            filter,
		QoS:               s.qos,
		NoLocal:           s.noLocal,
		RetainAsPublished: s.retainAsPublished,
		Order:             s.order,
		Sender:            s.sender,
	}
}
