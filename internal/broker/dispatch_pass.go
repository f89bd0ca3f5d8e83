package broker

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A message that is passed on (publish_pass.go) also goes to persistent sessions and shared
// subscriptions. The state machine has those that are ordered, and the dispatcher those that wait.

// earlySession is what a connection's session has gained that the state machine may not know yet.
type earlySession struct {
	resumes bool // the CONNECT that waits to be ordered resumes the stored session

	requests []*request              // the SUBSCRIBEs that wait to be ordered
	filters  map[string]*request     // their filters, each with the latest request
	ended    map[string]*request     // the same for UNSUBSCRIBEs
	paused   map[uint64]*earlyReplay // by index: of those whose retained messages come in batches

	// subscribedAt is the value of dispatcher.earlyCount when a SUBSCRIBE without an earlyReplay was
	// last ordered.
	subscribedAt uint64
}

// waitingFilter identifies a subscription that waits to be ordered.
type waitingFilter struct {
	client *client
	filter string
}

func (d *dispatcher) earlySessionOf(c *client) *earlySession {
	if d.earlySessions[c] == nil {
		d.earlySessions[c] = &earlySession{
			filters: map[string]*request{}, ended: map[string]*request{}, paused: map[uint64]*earlyReplay{},
		}
	}
	return d.earlySessions[c]
}

// performEarly lets a request's replicated filters count for the messages that are passed on before it
// is ordered. It does so even without a stall, which this very request may reveal. The answer
// waits, since it promises that the session keeps the change.
func (r *request) performEarly(filterAt func(index int) string) error {
	c, b := r.client, r.client.broker
	if !b.config.StallDispatchPass || len(r.ordered) == 0 || r.isOrderedOnly() {
		return nil
	}

	return c.withState(func(*replica.Machine) {
		if r.isUnsubscribe {
			b.unsubscribeEarly(r, container.Map(r.ordered, filterAt))
		} else {
			b.subscribeEarly(r)
		}
	})
}

func (d *dispatcher) subscribeEarly(r *request) {
	early := d.earlySessionOf(r.client)
	early.requests = append(early.requests, r)
	for _, s := range r.pending {
		hasRoom := len(early.filters) < d.broker.limits.Load().MaxSubscriptions
		if hasRoom && r.mayBeginEarly(s.filter) {
			_, plain, _ := topic.Parse(s.filter)
			d.waitingFilters.Subscribe(plain, waitingFilter{r.client, s.filter}, s.subscription)
			early.filters[s.filter] = r
		}
	}

	if d.broker.supports(level.Positions) { // see earlyReplay.has
		d.unreplayed[r] = true
	}
	if d.broker.config.State.Stalled() {
		d.deliverWaiting()
	}
}

func (d *dispatcher) unsubscribeEarly(r *request, filters []string) {
	early := d.earlySessionOf(r.client)
	for _, filter := range filters {
		early.ended[filter] = r
		if early.filters[filter] != nil {
			d.dropWaitingFilter(r.client, filter)
		}
	}
}

// mayBeginEarly leaves out the filters for which only the state machine can choose a receiver.
func (r *request) mayBeginEarly(filter string) bool {
	return !r.joins(filter) && !r.claims(filter) && !strings.HasPrefix(filter, topic.ExclusivePrefix)
}

// requestOrdered is called for each chunk of a request. With the last one, it leaves the request's
// filters to the state machine.
func (d *dispatcher) requestOrdered(r *request) {
	early := d.earlySessions[r.client]
	if early == nil {
		return
	}
	if !r.isUnsubscribe && r.early == nil {
		early.subscribedAt = d.earlyCount
	}
	delete(d.unreplayed, r)
	if r.unapplied > 1 {
		return
	}

	early.requests = slices.DeleteFunc(early.requests, func(other *request) bool { return other == r })
	maps.DeleteFunc(early.ended, func(_ string, by *request) bool { return by == r })
	for _, s := range r.pending {
		if early.filters[s.filter] == r {
			d.dropWaitingFilter(r.client, s.filter)
		}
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
		for _, r := range early.requests {
			delete(d.unreplayed, r)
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
		if c := d.holderOf(&s); c != nil && !d.hasUnsubscribed(c, s.Filter, name) {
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

// hasUnsubscribed reports whether UNSUBSCRIBEs that wait have ended a client's shared subscription, or,
// if that is "", all its other stored subscriptions that match the topic.
func (d *dispatcher) hasUnsubscribed(c *client, shared, name string) bool {
	early := d.earlySessions[c]
	if early == nil || len(early.ended) == 0 {
		return false
	}
	if shared != "" {
		return early.ended[shared] != nil
	}

	remains := func(filter string) bool { return early.ended[filter] == nil && topic.Match(filter, name) }
	return !d.machine.SubscribesWith(c.id, remains)
}

// passOn delivers the message of d.early to all kinds of subscriptions.
func (d *dispatcher) passOn(from string, m *command.Message) {
	now := d.broker.elapsed()
	d.matchLocal(m.Topic, from)
	groups := d.matchSessions(m.Topic)
	d.deliverToHits(m, position{}, now)

	// If the message is ordered later, a group's member on another node may get it then.
	if !d.early.final && !d.broker.config.Alone() {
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
