package replica

import "github.com/foxmq/foxmq/internal/replica/command"

// Subscriber is a stored subscription, for a node that delivers a message without the state machine.
type Subscriber struct {
	ClientID string
	Conn     command.Conn // the session's latest connection, which may have ended
	ID       uint32       // subscription identifier; 0 is none

	// Its Filter is set only for a shared subscription.
	command.Subscription
}

// SubscribesWith reports whether a client has a stored subscription whose filter passes a test.
func (m *Machine) SubscribesWith(client string, test func(filter string) bool) bool {
	if s := m.sessions.byClient[client]; s != nil {
		for filter := range s.subscriptions {
			if test(filter) {
				return true
			}
		}
	}
	return false
}

// EachSubscriber calls f for the stored subscriptions that match a topic, in no particular order. It
// includes offline sessions, and leaves out work queues and suspended members of groups.
func (m *Machine) EachSubscriber(name string, f func(Subscriber)) {
	m.sessions.filters.Match(name, func(s *session, options subscriptionOptions) {
		f(Subscriber{s.client, s.conn, options.id, options.on("")})
	})

	m.groups.filters.Match(name, func(g *group, _ struct{}) {
		for _, member := range g.members {
			if !member.suspended {
				f(Subscriber{member.session.client, member.session.conn, member.id, member.view()})
			}
		}
	})
}
