package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// When a client disconnects from one node and connects to another, its CONNECT may be ordered before the last messages
// of the old connection. The client sends those at QoS 1 and 2 again, but not those at QoS 0. So from level.Queues on, late
// messages at QoS 0 are still published, as long as the client's messages stay in order.

// overtake records that the session's connection has superseded conn.
func (m *Machine) overtake(s *session, conn Conn) {
	if m.level < level.Queues {
		return
	}
	overtaken := m.nodes[conn.Node].overtaken
	if other := overtaken[conn.Number]; other != nil { // only a faulty node uses a number twice
		m.forgetOvertaken(other)
	}
	s.overtaken = conn
	overtaken[conn.Number] = s
}

// hasOvertaken reports whether messages of a superseded connection are still accepted.
func (s *session) hasOvertaken() bool { return s.overtaken != Conn{} }

// forgetOvertaken stops accepting messages of the superseded connection.
func (m *Machine) forgetOvertaken(s *session) {
	if s.hasOvertaken() {
		delete(m.nodes[s.overtaken.Node].overtaken, s.overtaken.Number)
		s.overtaken = Conn{}
		m.changes.touch(s)
	}
}

// publishOvertaken publishes a late message at QoS 0 of the superseded connection. After a message at QoS 1 or 2, which
// the client sends again, it accepts no more: later messages would overtake that one.
func (m *Machine) publishOvertaken(s *session, p *Publish, res *Result) Outcome {
	if p.Message.QoS > 0 {
		m.forgetOvertaken(s)
		return Stale
	}
	return m.publish(&session{client: s.client, user: s.user, account: s.account, conn: s.overtaken}, p, res)
}
