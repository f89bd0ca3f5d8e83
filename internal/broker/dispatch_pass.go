package broker

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// A message that is passed on (publish_pass.go) also goes to persistent sessions and shared
// subscriptions. The state machine has those that are ordered, and the dispatcher those that wait.

// earlySession is what a connection's session has gained that the state machine may not know yet.
type earlySession struct {
	resumes bool            // the CONNECT that waits to be ordered resumes the stored session
	filters map[string]bool // of the subscriptions that wait to be ordered

	// subscribedAt is the value of dispatcher.earlyCount when a SUBSCRIBE was last ordered.
	subscribedAt uint64
}

// waitingFilter identifies a subscription that waits to be ordered.
type waitingFilter struct {
	client *client
	filter string
}

func (d *dispatcher) earlySessionOf(c *client) *earlySession {
	if d.earlySessions[c] == nil {
		d.earlySessions[c] = &earlySession{filters: map[string]bool{}}
	}
	return d.earlySessions[c]
}

// subscribeEarly lets a request's replicated subscriptions get the messages that are passed on before
// they are ordered. It does so even without a stall, which this very request may reveal. SUBACK
// waits, since it promises that the session keeps the subscriptions.
func (r *request) subscribeEarly() error {
	c, b := r.client, r.client.broker
	if !b.config.StallDispatchPass || len(r.pending) == 0 || r.isOrderedOnly() {
		return nil
	}

	return c.withState(func(*replica.Machine) {
		early := b.earlySessionOf(c)
		for _, s := range r.pending {
			hasRoom := len(early.filters) < b.limits.Load().MaxSubscriptions
			if hasRoom && r.mayBeginEarly(s.filter) {
				_, plain, _ := topic.Parse(s.filter)
				b.waitingFilters.Subscribe(plain, waitingFilter{c, s.filter}, s.subscription)
				early.filters[s.filter] = true
			}
		}
	})
}

// mayBeginEarly leaves out the filters for which only the state machine can choose a receiver.
func (r *request) mayBeginEarly(filter string) bool {
	return !r.joins(filter) && !r.claims(filter) && !strings.HasPrefix(filter, topic.ExclusivePrefix)
}

// subscribed leaves the request's subscriptions to the state machine.
func (d *dispatcher) subscribed(r *request) {
	early := d.earlySessions[r.client]
	if early == nil || r.isUnsubscribe {
		return
	}

	early.subscribedAt = d.earlyCount
	for _, s := range r.pending {
		d.dropWaitingFilter(r.client, s.filter)
	}
}

func (d *dispatcher) dropWaitingFilter(c *client, filter string) {
	_, plain, _ := topic.Parse(filter)
	d.waitingFilters.Unsubscribe(plain, waitingFilter{c, filter})
	delete(d.earlySessions[c].filters, filter)
}

// forgetEarlySession is called when a connection has ended.
func (d *dispatcher) forgetEarlySession(c *client) {
	if early := d.earlySessions[c]; early != nil {
		for filter := range early.filters {
			d.dropWaitingFilter(c, filter)
		}
		delete(d.earlySessions, c)
	}
}

// groupMember is a connected member of a shared subscription.
type groupMember struct {
	client *client
	subscription
}

// matchSessions adds the clients whose replicated subscriptions match the topic to d.hits. It returns
// the members of the matching shared subscriptions, by filter.
func (d *dispatcher) matchSessions(name string) (groups map[string][]groupMember) {
	groups = map[string][]groupMember{}
	add := func(c *client, filter string, s subscription) {
		d.work++
		s.qos = 0
		switch {
		case c.gapless.Load(): // see subscription.getsEarly
		case isShared(filter):
			groups[filter] = append(groups[filter], groupMember{c, s})
		case s.noLocal && c.id == d.from: // [MQTT-3.8.3-3]
		default:
			d.addHit(c, s)
		}
	}

	d.machine.EachSubscriber(name, func(s replica.Subscriber) {
		if c := d.holderOf(&s); c != nil {
			add(c, s.Filter, subscription{
				id: s.ID, noLocal: s.NoLocal, retainAsPublished: s.RetainAsPublished, order: s.Order, sender: s.Sender,
			})
		}
	})
	d.waitingFilters.Match(name, func(w waitingFilter, s subscription) {
		if d.byID[w.client.id] == w.client {
			add(w.client, w.filter, s)
		}
	})

	// A subscription that is being renewed has matched twice.
	for _, c := range d.hits {
		slices.Sort(c.routes.hit.ids)
		c.routes.hit.ids = slices.Compact(c.routes.hit.ids)
	}
	return groups
}

// holderOf returns the client of this node that has a stored subscription, or nil.
func (d *dispatcher) holderOf(s *replica.Subscriber) *client {
	c := d.byID[s.ClientID]
	if c == nil {
		return nil
	}

	early := d.earlySessions[c]
	isOrdered := c.routes.name != command.Conn{}
	if isOrdered && c.routes.name == s.Conn || early != nil && early.resumes {
		return c
	}
	return nil
}

// passOn delivers a message that is not ordered to all kinds of subscriptions.
func (d *dispatcher) passOn(f *trackedPublish, m *command.Message) {
	now := d.broker.elapsed()
	d.matchLocal(m.Topic, f.client.id)
	groups := d.matchSessions(m.Topic)
	d.deliverToHits(m, position{}, now)

	// If the message is ordered later, a group's member on another node may get it then.
	if !f.early.final && !d.broker.config.Alone() {
		return
	}

	for _, filter := range slices.Sorted(maps.Keys(groups)) {
		if topic.SpreadOf(filter) != topic.InTurns {
			continue // only the state machine knows which member has the key
		}

		members := groups[filter]
		to := members[rand.IntN(len(members))]

		d.serial++
		d.hits = d.hits[:0]
		d.addHit(to.client, to.subscription)
		d.deliverToHits(m, position{}, now)
	}
}
