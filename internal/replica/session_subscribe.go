package replica

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/container"
)

type subscriptionOptions struct {
	id                uint32 // subscription identifier; 0 is none
	qos               byte
	noLocal           bool
	retainAsPublished bool
	order             bool
	sender            bool
	snapshot          bool
}

// optionsOf returns the options of the subscription with the given subscription identifier.
func optionsOf(s *command.Subscription, id uint32) subscriptionOptions {
	return subscriptionOptions{
		id:                id,
		qos:               s.QoS,
		noLocal:           s.NoLocal,
		retainAsPublished: s.RetainAsPublished,
		order:             s.Order,
		sender:            s.Sender,
		snapshot:          s.Snapshot,
	}
}

// on returns the subscription that has these options and the given filter.
func (o *subscriptionOptions) on(filter string) command.Subscription {
	return command.Subscription{
		Filter:            filter,
		QoS:               o.qos,
		NoLocal:           o.noLocal,
		RetainAsPublished: o.retainAsPublished,
		Order:             o.order,
		Sender:            o.sender,
		Snapshot:          o.snapshot,
	}
}

// storedSubscription is a session's subscription in the state.
type storedSubscription struct {
	record.State
	subscriptionOptions
	suspended bool // a shared subscription has lost its permission; see shared_suspend.go

	session *session
	filter  string
	joined  uint64  // index at which a shared subscription has joined its group, to order the members; 0 if not shared
	cursor  *cursor // nil unless retained messages remain to be sent
}

// subscribe executes a Subscribe. Each of its filters is granted or refused on its own.
func (m *Machine) subscribe(s *session, c *command.Subscribe, res *effect.Result) effect.Outcome {
	// The ordinary subscriptions of a local session are kept by its node.
	if !s.persistent && !c.AllShared() {
		return effect.Invalid
	}

	// This effect precedes those of the retained messages. The loop fills in its codes.
	codes := make([]mqtt.ReasonCode, len(c.Subscriptions))
	s.addEffect(effect.Subscribed, res)
	res.Effects[len(res.Effects)-1].Codes = codes

	first := len(res.Effects)
	left := m.newBatch()
	for i := range c.Subscriptions {
		want := &c.Subscriptions[i]
		switch {
		case c.From != nil:
			codes[i] = m.grantFrom(s, want, c.ID, *c.From)
		case c.Claims(want.Filter):
			codes[i] = m.claims.Claim(s.asClaimant(), want, c, res)
		case c.Joins(want.Filter):
			codes[i] = m.joinQueue(s, c, i, res)
		default:
			// Retained messages sent at QoS 0 are not queued, but their number has to be
			// bounded too.
			waiting := max(s.queue.replayed, len(res.Effects)-first)

			// Replays can exceed these limits. Lowering them must not keep a client from repeating
			// its subscriptions.
			mayReplay := waiting < m.step.InitialLimits.Queue &&
				m.sessions.subscriptionBytes <= m.step.Highest(limit.SubscriptionBytes)
			codes[i] = m.grant(s, want, c.ID, mayReplay, &left, res)
		}
	}

	// This comes last, so that it takes no room from the other filters.
	m.keepClaimNames(s, c, codes)

	// A cursor remains if the retained messages did not fit into this transaction's batch.
	if last := s.lastCursor(); last != nil && last.index == m.step.Index {
		s.addEffect(effect.Paused, res)
	}
	return effect.Applied
}

// grant creates a subscription and sends the matching retained messages if the client requested
// them. It refuses a subscription that exceeds a limit, or that requests retained messages although
// mayReplay is false.
func (m *Machine) grant(
	s *session, want *command.Subscription, id uint32, mayReplay bool, left *batch, res *effect.Result,
) mqtt.ReasonCode {
	_, known := s.subscriptions[want.Filter]
	wantsRetained := want.RetainHandling == 0 || want.RetainHandling == 1 && !known
	replays := wantsRetained && !command.IsShared(want.Filter)

	admitted := known || !m.groupIsFull(want.Filter) && m.sessions.maySubscribe(s, want.Filter)
	admitted = admitted && (mayReplay || !replays)
	if admitted && !known {
		admitted = m.parking.joinBacklog(s, want)
	}
	if !admitted {
		m.step.CountRefusal(&m.step.Counts.SubscriptionsRefused)
		return mqtt.QuotaExceeded
	}

	m.setSubscription(s, want.Filter, optionsOf(want, id))
	if replays {
		m.startReplay(s.subscriptions[want.Filter], left, res)
	}
	return mqtt.ReasonCode(want.QoS)
}

func (all *sessions) roomForSubscription(s *session, filter string) bool {
	return len(s.subscriptions) < all.step.Limits.SessionSubscriptions &&
		limit.Within(all.step.Limits.SubscriptionBytes, all.subscriptionBytes, limit.SubscriptionCost(filter))
}

// maySubscribe checks the limits and the user's share for a new subscription.
func (all *sessions) maySubscribe(s *session, filter string) bool {
	return all.roomForSubscription(s, filter) &&
		all.accounts.Allows(all.exceedsSubscriptions(s.account, limit.SubscriptionCost(filter)))
}

// setSubscription creates or replaces a subscription [MQTT-3.8.4-3].
func (m *Machine) setSubscription(s *session, filter string, sub subscriptionOptions) {
	m.step.Meter.CountFilter(filter)

	stored := s.subscriptions[filter]
	if stored == nil {
		stored = &storedSubscription{session: s, filter: filter}
		if command.IsShared(filter) {
			stored.joined = m.step.Index
		}
		m.addSubscription(stored)
	}

	qosBefore := stored.qos
	stored.subscriptionOptions = sub
	m.step.Changes.Touch(stored)
	if stored.joined > 0 {
		m.groups.subscribed(stored, qosBefore)
		return // messages are matched against its group's filter
	}

	readsHistory := m.parking.updateBookmark(stored)
	if !readsHistory {
		m.sessions.filters.Subscribe(filter, s, sub)
	}
}

// addSubscription adds a new subscription to its session and, if it is shared, to the group.
func (m *Machine) addSubscription(stored *storedSubscription) {
	m.step.Counts.Subscriptions++
	m.sessions.chargeSubscription(stored.session, limit.SubscriptionCost(stored.filter))

	if stored.session.subscriptions == nil {
		stored.session.subscriptions = map[string]*storedSubscription{}
	}
	stored.session.subscriptions[stored.filter] = stored
	if stored.joined > 0 {
		m.groups.join(stored)
	}
}

// removeSubscription removes a subscription of the session. Deliveries that were sent for it remain
// to be finished [MQTT-3.10.4-3].
func (m *Machine) removeSubscription(s *session, filter string) {
	m.step.Meter.CountFilter(filter)

	m.step.Counts.Subscriptions--
	m.sessions.chargeSubscription(s, -limit.SubscriptionCost(filter))

	stored := s.subscriptions[filter]
	m.sessions.dropCursor(stored)
	m.stopReading(stored)
	m.step.Changes.Drop(stored)
	s.subscriptions = container.Delete(s.subscriptions, filter, &s.peak)

	if stored.joined > 0 {
		m.groups.leave(stored)
	} else {
		m.sessions.filters.Unsubscribe(filter, s)
	}
}

func (m *Machine) unsubscribe(s *session, c *command.Unsubscribe, res *effect.Result) effect.Outcome {
	var discarded Reading
	left := map[string]bool{} // the keyed groups that get their unsent messages back
	codes := make([]mqtt.ReasonCode, len(c.Filters))
	for i, filter := range c.Filters {
		unclaimed := m.claims.Unclaim(s.conn, filter, res)
		if w := m.work.workerOf(s, filter); w != nil {
			m.removeWorker(w)
		} else if w := s.suspendedFor(filter); w != nil {
			m.removeSuspended(w)
		} else if _, known := s.subscriptions[filter]; known {
			discarded = append(discarded, m.sessions.backlogOf(s, filter)...)
			m.removeSubscription(s, filter)
			if c.HasUnsent && topic.SpreadOf(filter) != topic.InTurns {
				left[filter] = true
			}
		} else if !unclaimed {
			codes[i] = mqtt.NoSubscriptionExisted
		}
	}

	m.sessions.loseFilterBacklogs(s, discarded)
	m.returnUnsent(s, left, c.Unsent, res)

	s.addEffect(effect.Unsubscribed, res)
	res.Effects[len(res.Effects)-1].Codes = codes
	return effect.Applied
}

// Subscribed reports whether the client's persistent session is subscribed to the filter.
func (m *Machine) Subscribed(client, filter string) bool {
	s := m.sessions.byClient[client]
	return s != nil && s.subscriptions[filter] != nil
}

// Shares returns the filters of the client's shared subscriptions and work queues, sorted.
func (m *Machine) Shares(client string) (filters []string) {
	s := m.sessions.byClient[client]
	if s == nil {
		return nil
	}

	for filter, stored := range s.subscriptions {
		if stored.joined > 0 {
			filters = append(filters, filter)
		}
	}
	for _, w := range s.workers() {
		filters = append(filters, w.view().Filter)
	}
	slices.Sort(filters)
	return filters
}

// Matching calls f for each subscription of a persistent session that matches the topic, except
// shared ones. Id is the subscription identifier. The Filter field is not set.
func (m *Machine) Matching(topic string, f func(client string, id uint32, s command.Subscription)) {
	m.sessions.filters.Match(topic, func(s *session, sub subscriptionOptions) {
		if !s.readsLater(topic) {
			f(s.client, sub.id, sub.on(""))
		}
	})
}
