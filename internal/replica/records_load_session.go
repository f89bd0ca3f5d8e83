package replica

import (
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
)

func (l *loader) session() record {
	flags := l.Byte()
	s := &session{
		connected:  flags&sessionConnected != 0,
		persistent: flags&sessionPersistent != 0,
		anonymous:  flags&sessionAnonymous != 0,
	}

	s.createdAt = l.pastIndex()
	s.conn.Node = l.nodeNumber()
	s.conn.Incarnation = l.Uvarint()
	s.conn.Number = l.connection()
	s.expiry = l.uint32()
	s.willDelay = l.uint32()
	willAt := l.time()
	endAt := l.time()
	s.queue.next = l.Uvarint()
	s.queue.offered = l.Uvarint()
	s.client = l.client()
	s.user = l.user(flags&sessionUser != 0)

	if flags&sessionOvertook != 0 {
		s.overtaken = Conn{
			Node:        l.nodeNumber(),
			Incarnation: l.Uvarint(),
			Number:      l.connection(),
		}
	}
	if flags&sessionConnectedAt != 0 {
		l.sessionDetails(s)
	}
	if flags&sessionWill != 0 {
		s.will = l.newMessage()
	}

	lag := willAt - unsettledMark
	unsettled := lag == 0 && l.machine.level >= level.Budgets ||
		lag > 0 && lag <= math.MaxUint8 && l.machine.level >= level.ArrivalTimes
	l.checkSession(s, unsettled)
	if l.Err != nil {
		return nil
	}

	l.addSession(s)
	if s.hasOvertaken() {
		l.overtake(s)
	}
	switch {
	case s.connected:
		l.connect(s)
	case unsettled:
		l.machine.settleLater(s, endAt, byte(lag))
	default:
		l.disconnect(s, willAt, endAt, flags&sessionUrgent != 0)
	}
	return s
}

// checkSession fails if a session's fields contradict each other, or a session that is loaded.
func (l *loader) checkSession(s *session, unsettled bool) {
	if s.anonymous {
		l.require(level.Shares)
		l.check(s.user == "", "an anonymous session has a user")
	}
	if s.willInstructions != nil {
		l.checkWillInstructions(s.willInstructions, s.will)
	}
	l.check(s.checked == nil || s.will != nil, "a session without a will has a check for it")
	if !s.persistent {
		l.check(s.expiry == 0, "a local session has an expiry interval")
		l.check(s.connected || unsettled, "local session without a connection")
	}
	l.check(s.queue.offered <= s.queue.next, "more deliveries were sent than queued")

	l.check(l.sessions[s.createdAt] == nil, "two sessions were created at the same index")
	l.check(l.machine.sessions.byClient[s.client] == nil, "two sessions have the same client id")
}

// mayName reports whether a record may name the node. It may be gone by now.
func (l *loader) mayName(node int) bool {
	return node < len(l.machine.members.nodes) || follower.Is(node) && l.machine.followers.everAdmitted()
}

// nodeNumber reads the number of a member or follower.
func (l *loader) nodeNumber() int {
	number := int(l.uint16())
	if !l.check(l.mayName(number), "unknown member") {
		return 0
	}
	return number
}

// memberNumber is like nodeNumber, but fails for a follower.
func (l *loader) memberNumber() int {
	number := l.nodeNumber()
	if !l.check(!follower.Is(number), "a follower stands in the place of a member") {
		return 0
	}
	return number
}

// running returns the node of a connection or an unfinished command. It fails for a follower that
// is not started.
func (l *loader) running(number int) *node {
	if f := l.machine.followers.byNumber[number]; follower.Is(number) && (f == nil || !f.started) {
		l.Fail("a connection or command belongs to a follower that is not started")
		return newNode(number)
	}
	return l.machine.node(number)
}

func (l *loader) addSession(s *session) {
	m := l.machine
	l.sessions[s.createdAt] = s
	m.sessions.byClient[s.client] = s
	s.account = m.accounts.of(holderOf(s.client, s.user, s.scoped))
	s.checked.link(m)
	m.chargeSession(s, 1)

	l.check(m.counts.SessionBytes <= m.limits.SessionBytes, "sessions exceed their size limit")
	l.check(m.counts.Sessions <= m.limits.Sessions, "too many sessions")
}

func (l *loader) connect(s *session) {
	m := l.machine
	n := l.running(s.conn.Node)
	l.check(s.conn.Incarnation == n.incarnation, "a session's connection is not from its node's current run")
	l.check(n.connections[s.conn.Number] == nil, "two sessions on one connection")
	l.check(len(n.connections) < m.limits.Connections, "too many connections")

	n.connections[s.conn.Number] = s
	m.sessions.indexPresence(s)
	m.chargeConnection(s, 1)
	l.check(m.counts.FollowerConnections <= MaxFollowerConnections, "too many connections of followers")
}

func (l *loader) overtake(s *session) {
	n := l.running(s.overtaken.Node)
	l.require(level.LateMessages)
	l.check(s.connected, "a disconnected session has a taken-over connection")
	l.check(s.overtaken.Incarnation == n.incarnation, "a taken-over connection is not from its node's current run")
	l.check(n.overtaken[s.overtaken.Number] == nil, "two sessions have taken over the same connection")

	n.overtaken[s.overtaken.Number] = s
}

func (l *loader) disconnect(s *session, willAt, endAt int64, urgent bool) {
	l.check(s.expiry > 0, "disconnected session with expiry 0")

	if s.will != nil {
		s.willAt = timer{session: s, at: willAt, urgent: true}
		l.machine.sessions.startTimer(&s.willAt)
	}
	if s.expiry != Never {
		s.endAt = timer{session: s, at: endAt, ends: true, urgent: urgent}
		l.machine.sessions.startTimer(&s.endAt)
	}
}

// sessionRef reads the index of the CONNECT that created a session (createdAt), and returns that
// session, or nil if there is none.
func (l *loader) sessionRef() *session {
	s := l.sessions[l.Uvarint()]
	l.check(s != nil, "the record refers to a missing session")
	return s
}

func (l *loader) subscription() record {
	m := l.machine
	h := &storedSubscription{
		session: l.sessionRef(),
		joined:  l.Uvarint(),
	}
	h.id = l.uint32()
	l.check(h.id <= maxSubscriptionID, "subscription identifier too large")
	sub := l.decoder.subscription()
	h.filter = sub.Filter
	h.subscriptionOptions = sub.options(h.id)

	l.check(shared(h.filter) == (h.joined > 0), "a subscription's join index does not agree with whether it is shared")
	l.check(h.joined <= m.index, "a subscription's join index is in the future")
	if l.Err != nil {
		return nil
	}

	s := h.session
	l.check(s.persistent || h.joined > 0, "a subscription that is not shared is stored for a local session")
	l.check(s.subscriptions[h.filter] == nil, "duplicate subscription")
	l.check(m.roomForSubscription(s, h.filter), "too many subscriptions")
	if l.Err != nil {
		return nil
	}

	l.missingGroups += oneIf(h.joined > 0 && m.groups.byName[h.filter] == nil)
	m.addSubscription(h)
	if h.joined == 0 {
		m.sessions.filters.Subscribe(h.filter, s, h.subscriptionOptions)
	}
	return h
}

func (l *loader) page() record {
	p := &page{
		session: l.sessionRef(),
		number:  l.Byte(),
	}
	for i := range p.ids {
		p.ids[i] = binary.BigEndian.Uint64(l.Fixed(8))
	}
	if !l.check(!p.empty(), "a record of packet identifiers that wait for PUBREL is empty") {
		return nil
	}

	l.machine.chargePage(p.session, 1)
	if p.session.unreleased == nil {
		p.session.unreleased = map[byte]*page{}
	}
	p.session.unreleased[p.number] = p
	l.checksums(p)
	return p
}
