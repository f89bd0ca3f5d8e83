package replica

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// session is the state of a client. Every connected client has one, and disconnected ones whose session is lasting.
type session struct {
	recordState
	client     string
	user       string // of conn
	anonymous  bool   // conn has no user, and was made at level.Shares or above
	account    *account
	createdAt  uint64 // index of the CONNECT that created it; unique among sessions
	conn       Conn   // the current connection, or the last one if disconnected
	connected  bool
	overtaken  Conn // a superseded connection that may still publish (overtaken.go)
	persistent bool
	expiry     uint32 // seconds; 0: it ends with the connection
	will       *Message
	willDelay  uint32 // seconds

	subscriptions map[string]*storedSubscription // by filter, shared ones included
	queue         queue
	bookmark      *bookmark      // nil unless subscriptions began in the history
	cursors       []*cursor      // by ascending numbers
	work          *sessionWork   // nil unless it has joined a work queue
	unreleased    map[byte]*page // packet identifiers of publishes at QoS 2 that wait for PUBREL

	subscriptionBytes int // its part of Machine.subscriptionBytes
	pages             int // those in unreleased that are not empty

	willAt timer // only without a connection
	endAt  timer // only without a connection

	match match
}

// Connected reports whether the client is connected to any node.
func (m *Machine) Connected(client string) bool {
	s := m.clients[client]
	return s != nil && s.connected
}

// connect makes the connection the current one of its client ID.
func (m *Machine) connect(c *Connect, res *Result) Outcome {
	n := m.nodes[res.Node]
	old := m.clients[c.ClientID]
	if m.Bars(c) {
		return Refused
	}
	a := m.accounts.pin(holderOf(c.ClientID, c.User))
	defer m.accounts.unpin(a)
	present := !c.Clean && m.Stored(c.ClientID) && m.allows(m.exceedsResume(a, old))
	if !m.roomForConnection(old, res.Node) || c.Expiry > 0 && !present && !m.roomForSession(old) || !m.roomForWill(old, c) ||
		!c.Operator && !m.allows(m.exceedsConnect(a, c, res.Node, old, present || c.Expiry > 0)) {
		m.counts.ConnectsRefused++
		return Full
	}
	var overtaken Conn
	if old != nil {
		if old.connected && old.user == c.User { // late messages are published under the session's user
			overtaken = old.conn
		}
		if old.conn.Node == res.Node { // on another node it may reconnect because its node failed, which is no failure of its jobs
			m.failOldestJobs(old, old.queue.next)
		}
		m.takeOver(old, present, res)
	}
	s := old
	if !present {
		s = &session{client: c.ClientID, user: c.User, account: a, createdAt: m.index, persistent: c.Expiry > 0}
		m.clients[c.ClientID] = s
		m.chargeSession(s, 1)
	}
	s.conn = Conn{Node: res.Node, Incarnation: n.incarnation, Number: c.Connection}
	s.connected, s.expiry, s.willDelay = true, c.Expiry, c.WillDelay
	if (overtaken != Conn{}) {
		m.overtake(s, overtaken)
	}
	if s.user != c.User {
		m.changeUser(s, c.User, a)
	}
	s.anonymous = c.User == "" && m.level >= level.Shares
	m.setWill(s, c.Will)
	m.eachMembership(s, (*group).markOnline)
	m.updateWorkers(s)
	m.changes.touch(s)
	n.connections[c.Connection] = s
	m.chargeConnection(s, 1)
	res.effect(Connected, s)
	if s.persistent {
		res.Effects[len(res.Effects)-1].Session = m.resume(s, present)
	}
	return Applied
}

// roomForConnection reports whether the limits allow the node a new connection that replaces the session old, which may be nil.
func (m *Machine) roomForConnection(old *session, node int) bool {
	replaces := m.level >= level.Shares && old != nil && old.connected && old.conn.Node == node
	return len(m.nodes[node].connections)-oneIf(replaces) < m.limits.Connections
}

// roomForSession reports whether the limits allow a new persistent session that replaces old, which may be nil.
func (m *Machine) roomForSession(old *session) bool {
	return m.counts.Sessions-oneIf(old != nil && old.persistent) < m.limits.Sessions
}

// roomForWill reports whether the limits allow the CONNECT's will and client ID to replace those of old, which may be nil. A CONNECT that
// needs no more space is never refused.
func (m *Machine) roomForWill(old *session, c *Connect) bool {
	had, wants := 0, sessionCost(c.ClientID, c.Will)+userCost(c.User)
	if old != nil {
		had = old.cost()
	}
	return wants <= had || m.counts.SessionBytes-had+wants <= m.limits.SessionBytes
}

// setWill replaces the session's will. Nil removes it.
func (m *Machine) setWill(s *session, will *Message) {
	had := s.cost()
	s.will = will
	m.chargeWill(s, s.cost()-had)
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// takeOver prepares the existing session of a client ID for a new connection. The session continues if goesOn is true,
// otherwise it ends.
//
// The will of the old connection is published for all protocol versions: in MQTT 5 because the connection or the
// session ends [MQTT-3.1.2-8], in 3.1.1 because the server closes the connection without a DISCONNECT. The exception is
// a will with a delay if the session continues, because the client has reconnected before the delay is over
// [MQTT-3.1.3-9].
func (m *Machine) takeOver(old *session, goesOn bool, res *Result) {
	if old.connected {
		m.endConnection(old, Superseded, res)
	}
	if !goesOn {
		m.endSession(old, res)
		return
	}
	if old.willDelay == 0 {
		m.publishWill(old, res)
	}
	old.willAt.stop()
	old.endAt.stop()
}

// resume returns the state of a lasting session for its new connection, which may send all queued deliveries from now on.
func (m *Machine) resume(s *session, present bool) *Session {
	m.expireQueue(s)
	return &Session{
		Epoch:      s.createdAt,
		Present:    present,
		Next:       s.queue.next,
		Offered:    s.queue.offer(),
		Unfinished: s.queue.unfinished(),
		Unreleased: s.unreleasedIDs(),
		Reads:      s.bookmark != nil,
		Paused:     s.pauses(),
	}
}

func (m *Machine) end(s *session, e *End, res *Result) Outcome {
	if e.Failed {
		m.failOldestJobs(s, e.Unsent)
	}
	m.endConnection(s, Ended, res)
	if e.HasExpiry && s.persistent {
		s.expiry = e.Expiry
	}
	if e.HasUnsent {
		s.queue.withdraw(e.Unsent)
	}
	m.afterDisconnect(s, e.PublishWill, res)
	return Applied
}

// endConnections ends all connections of a node, by ascending number, and then publishes their wills. It ends all of them
// first, so that no message is sent to a connection that is about to end.
func (m *Machine) endConnections(n *node, res *Result) {
	ended := make([]*session, 0, len(n.connections))
	groups := map[*group]struct{}{}
	for _, number := range slices.Sorted(maps.Keys(n.connections)) {
		s := n.connections[number]
		m.detachConnection(s, Ended, res)
		m.eachMembership(s, func(g *group, _ *storedSubscription) { groups[g] = struct{}{} })
		ended = append(ended, s)
	}
	for g := range groups { // once per group, as removing members one by one takes quadratic time
		g.online = slices.DeleteFunc(g.online, func(h *storedSubscription) bool { return !h.session.connected })
	}
	for _, s := range ended {
		m.afterDisconnect(s, true, res)
	}
}

// endConnection removes the session's connection, marks it offline in its groups, and adds an effect of the given kind.
func (m *Machine) endConnection(s *session, kind Kind, res *Result) {
	m.detachConnection(s, kind, res)
	m.eachMembership(s, (*group).markOffline)
}

// detachConnection removes the session's connection and adds an effect of the given kind. The caller updates the groups.
func (m *Machine) detachConnection(s *session, kind Kind, res *Result) {
	m.forgetOvertaken(s)
	delete(m.nodes[s.conn.Node].connections, s.conn.Number)
	s.connected = false
	m.stopParking(s.bookmark)
	m.chargeConnection(s, -1)
	m.updateWorkers(s)
	res.effect(kind, s)
}

// afterDisconnect starts the timers of a disconnected session, or ends it if its expiry is 0. The will is discarded unless
// publishWill is true.
func (m *Machine) afterDisconnect(s *session, publishWill bool, res *Result) {
	m.changes.touch(s)
	if !publishWill {
		m.setWill(s, nil)
	}
	if s.expiry == 0 {
		m.endSession(s, res)
		return
	}
	m.reassignShared(s, res)
	switch {
	case s.will == nil:
	case s.willDelay == 0:
		m.publishWill(s, res)
	default:
		s.willAt = timer{session: s, at: after(m.time, min(s.willDelay, s.expiry)), urgent: true}
		m.startTimer(&s.willAt)
	}
	if s.expiry == Never {
		return
	}
	s.endAt = timer{session: s, at: after(m.time, s.expiry), ends: true, urgent: s.shares()}
	m.startTimer(&s.endAt)
}

func (m *Machine) startTimer(t *timer) {
	if t.urgent {
		t.start(&m.urgentTimers)
	} else {
		t.start(&m.otherTimers)
	}
}

// endSession ends a disconnected session. If its will was not published yet, it is published now [MQTT-3.1.2-8].
func (m *Machine) endSession(s *session, res *Result) {
	for _, filter := range slices.Sorted(maps.Keys(s.subscriptions)) {
		m.removeSubscription(s, filter)
	}
	for _, w := range s.workers() {
		m.removeWorker(w)
	}
	s.expiry = 0
	m.reassignShared(s, res)
	m.loseQueue(s)
	m.clearQueue(&s.queue)
	s.endAt.stop()
	for _, p := range s.unreleased {
		m.changes.drop(p)
	}
	delete(m.clients, s.client)
	m.changes.drop(s)
	m.publishWill(s, res)
	m.chargeSession(s, -1)
}

// publishWill publishes the will, if there is one. If it cannot be retained because of a limit, it is still delivered,
// because the client is gone and cannot be told.
func (m *Machine) publishWill(s *session, res *Result) {
	s.willAt.stop()
	will := s.will
	if will == nil {
		return
	}
	m.setWill(s, nil)
	m.changes.touch(s)
	if will.Direct {
		if to, b := m.sendDirect(s, will, res); to != nil {
			m.loseOverflow(to, b, 0)
		}
		return
	}
	if will.Retain && !m.retain(s, will) {
		m.lose(loss.RetainedFull, s.owner(), 1)
	}
	m.deliver(s, will, res)
}

// runTimers runs the timers that have expired by the machine's time, in order.
func (m *Machine) runTimers(res *Result) {
	for len(m.urgentTimers)+len(m.otherTimers) > 0 {
		next := due(m.urgentTimers, m.time)
		if other := due(m.otherTimers, m.time); other.Before(next) {
			next = other
		}
		switch {
		case next == nil:
			return
		case next.ends:
			m.endSession(next.session, res)
		default:
			m.publishWill(next.session, res)
		}
	}
}

// Deadline returns the consensus time, in ns, at which a transaction is needed because a timer is due whose effect a
// client may be waiting for: a will is published, a delivery of a shared subscription moves to another session, or a
// ban or a queue expires. Node is the member that had the connection or submitted the ban. From level.Queues on, a transaction may also
// be needed to keep idle time from counting as a gap (gap.go). Ok is false if there is no such time.
func (m *Machine) Deadline() (at int64, node int, ok bool) {
	if len(m.urgentTimers) > 0 {
		first := m.urgentTimers[0]
		at, node, ok = first.at, first.session.conn.Node, true
	}
	if b := m.bans.first(); b != nil && (!ok || b.Until < at) {
		at, node, ok = b.Until, b.Node, true
	}
	if idle := m.work.idle; len(idle) > 0 && (!ok || idle[0].ends() < at) {
		at, node, ok = idle[0].ends(), 0, true
	}
	if next, waits := m.nextTick(); waits && (!ok || next < at) {
		at, node, ok = next, 0, true
	}
	return at + m.gaps, node, ok
}
