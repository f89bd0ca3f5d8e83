package replica

import "github.com/foxmq/foxmq/internal/mqtt/topic"

// Presence describes a connected client.
type Presence struct {
	ClientID, User string
	Node           int
	Index          uint64 // the index of its CONNECT; 0 if that was below level.Presence
}

// indexPresence updates sessions.present after a session's connection has begun or ended.
func (all *sessions) indexPresence(s *session) {
	switch name := topic.Presence(s.client); {
	case name == "":
	case s.connected:
		all.present.Set(name, s)
	default:
		all.present.Delete(name)
	}
}

// SomePresent calls f for the connected clients whose topics $foxmq/presence/CLIENT match a filter.
// SomeRetained explains the arguments after and steps, and the results.
func (m *Machine) SomePresent(filter, after string, steps *int, f func(Presence) bool) (last string, more bool) {
	return m.sessions.present.MatchSome(topic.Cheapest, filter, after, steps, func(_ string, s *session) bool {
		return f(Presence{s.client, s.user, s.conn.Node, s.connectedAt})
	})
}
