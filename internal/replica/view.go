package replica

import (
	"iter"
	"strings"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// This file has the read-only views of the state for operators. Unless a function says otherwise, a
// returned sequence is unordered, and transactions may be applied during the iteration, with the
// same effect as changing a Go map in a range loop.

// SessionView describes a session, local or persistent.
type SessionView struct {
	ClientID      string
	Node          int // the node that has the client's connection, or had the last one
	Connected     bool
	Persistent    bool
	Expiry        uint32 // seconds
	Ends          int64  // when the session ends, on the clock of Result.Time; 0 if it is connected or never ends
	Will          *command.Message
	Subscriptions int // for a local session, only shared subscriptions and work queues count
	Unfinished    int // number of unfinished deliveries

	// What counts towards Limits.Queue and Limits.QueueBytes.
	Waiting      int
	WaitingBytes int64

	HistoryFrom uint64 // the index from which further messages wait in the history; 0 if none do

	User      string
	Anonymous bool   // false with an empty User if the client last connected below level.Shares
	Connect   uint64 // index of the last CONNECT; 0 if that was below level.Presence
	leftAt    int64  // see Machine.LastSeen
}

func (all *sessions) view(s *session) SessionView {
	v := SessionView{
		ClientID:      s.client,
		Node:          s.conn.Node,
		Connected:     s.connected,
		Persistent:    s.persistent,
		Expiry:        s.expiry,
		Will:          s.will,
		Subscriptions: len(s.subscriptions) + len(s.workers()),
		Unfinished:    s.queue.live,
		Waiting:       s.queue.live - s.queue.replayed - s.queue.direct.Count,
		WaitingBytes:  s.queue.bytes,
		HistoryFrom:   s.backlogStart(),
		User:          s.user,
		Anonymous:     s.anonymous,
		Connect:       s.connectedAt,
		leftAt:        s.leftAt,
	}
	if !s.connected && s.expiry != command.Never {
		v.Ends = all.endOf(s) + all.step.Outages
	}
	return v
}

// ViewSession returns a client's session, if there is one.
func (m *Machine) ViewSession(client string) (v SessionView, ok bool) {
	if s := m.sessions.byClient[client]; s != nil {
		return m.sessions.view(s), true
	}
	return v, false
}

// ViewSessions returns all sessions.
func (m *Machine) ViewSessions() iter.Seq[SessionView] {
	return func(yield func(SessionView) bool) {
		for _, s := range m.sessions.byClient {
			if !yield(m.sessions.view(s)) {
				return
			}
		}
	}
}

// Disconnected returns the number of sessions without a connection.
func (m *Machine) Disconnected() int { return len(m.sessions.byClient) - m.step.Counts.Connections }

// SharedSubscriptions returns the number of members that all groups have together. It visits each group.
func (m *Machine) SharedSubscriptions() (members int) {
	for _, g := range m.groups.byName {
		members += len(g.members)
	}
	return members
}

func (sub *storedSubscription) view() command.Subscription { return sub.on(sub.filter) }

// ViewSubscription returns a subscription of a session, if there is one.
func (m *Machine) ViewSubscription(client, filter string) (v command.Subscription, ok bool) {
	if w := m.work.workerOf(m.sessions.byClient[client], filter); w != nil {
		return w.view(), true
	}
	if !m.Subscribed(client, filter) {
		return v, false
	}
	return m.sessions.byClient[client].subscriptions[filter].view(), true
}

// ViewSubscriptions returns the subscriptions of a session.
func (m *Machine) ViewSubscriptions(client string) iter.Seq[command.Subscription] {
	return func(yield func(command.Subscription) bool) {
		if s := m.sessions.byClient[client]; s != nil {
			for _, w := range s.workers() {
				if !yield(w.view()) {
					return
				}
			}
			for _, h := range s.subscriptions {
				if !yield(h.view()) {
					return
				}
			}
		}
	}
}

// Subscribers returns the client IDs of the sessions whose subscriptions match a topic. An ID
// occurs once for each match.
func (m *Machine) Subscribers(topic string) (ids []string) {
	m.sessions.filters.Match(topic, func(s *session, _ subscriptionOptions) { ids = append(ids, s.client) })
	m.groups.filters.Match(topic, func(g *group, _ struct{}) {
		for _, h := range g.members {
			ids = append(ids, h.session.client)
		}
	})
	return ids
}

// ViewQueue returns the unfinished deliveries of a session, oldest first. Apply must not be called
// during the iteration.
func (m *Machine) ViewQueue(client string) iter.Seq[*effect.Delivery] {
	return func(yield func(*effect.Delivery) bool) {
		if s := m.sessions.byClient[client]; s != nil {
			for number, p := range s.queue.from(0) {
				if !yield(p.delivery(number)) {
					return
				}
			}
		}
	}
}

// RetainedFrom returns the first retained message, in topic order, whose topic has the prefix and
// is not less than the argument from.
func (m *Machine) RetainedFrom(prefix, from string) (r Retained, ok bool) {
	if e, found := m.retained.topics.From(max(prefix, from)); found && strings.HasPrefix(e.Message.Topic, prefix) {
		return e.Retained, true
	}
	return r, false
}

// RetainedBelow returns the number of retained messages on the levels below a topic.
func (m *Machine) RetainedBelow(name string) int { return m.retained.topics.Below(name) }
