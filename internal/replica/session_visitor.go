package replica

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// visitor is a connection whose CONNECT had a rival, and whose client has left (session_rival.go).
// It publishes what the client has left behind, unless that could undo what a later connection did.
// It never takes over the session or the claims of its client ID.
type visitor struct {
	recordState
	as       session // names the publisher and has the will; it is in no table
	began    int64   // the time of its mark
	resends  bool    // the client expects a session, and so repeats unacknowledged messages
	outdated bool    // a later connection came first, although the times of the marks do not show that
	muted    bool    // nothing more is published, since it would pass a dropped message
	held     bool    // it has ended, and is the heldWill of a session
}

// visit makes a visitor of the connection.
func (m *Machine) visit(c *Connect, conn Conn, outdated bool) Outcome {
	a := m.accounts.pin(holderOf(c.ClientID, c.User, m.isScoped(c)))
	defer m.accounts.unpin(a)

	v := &visitor{
		as:       session{client: c.ClientID, user: c.User, scoped: m.isScoped(c), conn: conn, connectedAt: m.index},
		began:    m.timeOf(c.Mark),
		resends:  c.Expiry > 0,
		outdated: outdated,
	}
	if min(c.WillDelay, c.Expiry) == 0 { // a delayed will would need a session to wait in
		v.as.will = c.Will
		v.as.willInstructions = c.WillInstructions
		v.as.checked = newCheckedWill(&v.as, c.WillCheck)
	}

	// It counts like a will. As a connection, it would be refused to a user who may have only one.
	cost := v.as.cost() + sessionMemory
	fits := within(m.limits.SessionBytes, m.counts.SessionBytes, cost)
	if !fits || !m.allows(m.exceeds(a, PoolWillBytes, m.willPool(), cost, cost)) {
		m.counts.ConnectsRefused++
		return Full
	}

	m.addVisitor(v)
	m.noteVisit(v)
	return Applied
}

func (m *Machine) addVisitor(v *visitor) {
	s := &v.as
	s.anonymous = s.user == ""
	s.account = m.accounts.pin(holderOf(s.client, s.user, s.scoped))
	s.checked.link(m)

	m.countConnection(s)
	m.chargeWill(s, s.cost()+sessionMemory)
	m.node(s.conn.Node).visitors[s.conn.Number] = v
	m.changes.touch(v)
}

func (m *Machine) removeVisitor(v *visitor) {
	s := &v.as
	m.countConnection(s)
	m.chargeWill(s, -s.cost()-sessionMemory)
	s.checked.unlink()
	m.accounts.unpin(s.account)

	if v.held {
		m.sessions.byClient[s.client].heldWill = nil
	}
	delete(m.node(s.conn.Node).visitors, s.conn.Number)
	m.changes.drop(v)
}

// noteVisit protects a visitor's messages from the client's older connections.
func (m *Machine) noteVisit(v *visitor) {
	var a *attempts
	if s := m.sessions.byClient[v.as.client]; s != nil {
		a = &s.attempts
		if isLater(v.began, a.settled) {
			m.forgetOvertaken(s)
		}
		m.changes.touch(s)
	} else {
		d := m.departed.find(v.as.client) // it exists, since the visitor has a rival
		a = &d.attempts
		m.changes.touch(d)
	}

	a.add(m.index, v.began)
	a.settled = max(a.settled, v.began)
}

// noteWrite protects what a visitor publishes from the will of an older connection.
func (m *Machine) noteWrite(v *visitor) {
	s := m.sessions.byClient[v.as.client]
	if s != nil && s.connected && isLater(v.began, s.attempts.began) {
		s.attempts.overwritten = true
		m.changes.touch(s)
	}
}

// executeVisiting executes a command of a visitor.
func (m *Machine) executeVisiting(v *visitor, cmd Command, res *Result) Outcome {
	if v.held {
		return Stale
	}

	switch c := cmd.(type) {
	case *Publish:
		return m.publishVisiting(v, c, res)
	case *End:
		m.endVisit(v, c.PublishWill, res)
		return Applied
	case *Connect:
		return Invalid
	}
	return Stale
}

// mayPublish reports whether a visitor's message keeps the order of its client's messages.
func (m *Machine) mayPublish(v *visitor, p *Publish) bool {
	last := m.lastConnect(v.as.client)
	s := m.sessions.byClient[v.as.client]

	switch {
	case v.outdated, v.muted, isLater(last.settled, v.began):
		return false
	case isLater(last.newest, v.began): // the rule for a connection that is taken over
		return s != nil && s.user == v.as.user && p.outlivesConnection()
	case v.resends && p.Message.QoS == 2: // only the session could recognize the repetition
		return false
	}
	return true
}

// endsWithClient reports whether the message is owned by its connection or session.
func (p *Publish) endsWithClient() bool {
	in := p.Instructions
	return in != nil && (in.Until.Term == UntilConnection || in.Until.Term == UntilSession)
}

func (m *Machine) publishVisiting(v *visitor, p *Publish, res *Result) Outcome {
	switch {
	case !m.mayPublish(v, p):
		v.muted = true
		m.changes.touch(v)
	case p.endsWithClient():
		// Its term is over already, and it could replace a value of the session.
	default:
		m.noteWrite(v)
		return m.publish(&v.as, p, res)
	}

	m.lose(loss.ConnectionReplaced, v.as.owner(), 1)
	return Stale
}

// endVisit ends a visitor. Its will is published only if it may be the client's last word.
func (m *Machine) endVisit(v *visitor, publishWill bool, res *Result) {
	last := m.lastConnect(v.as.client)
	outdated := v.outdated || isLater(last.newest, v.began)

	switch {
	case !publishWill || v.as.will == nil || outdated:
	case !m.Connected(v.as.client) || last.isPassed():
		m.noteWrite(v)
		m.sendWill(&v.as, res)
	case isLater(v.began, last.began) && !v.held:
		m.holdWill(v)
		return
	}
	m.removeVisitor(v)
}

// holdWill keeps an ended visitor beside an older connection, whose HangUp may be on its way.
// Otherwise the later will would be lost.
func (m *Machine) holdWill(v *visitor) {
	s := m.sessions.byClient[v.as.client]
	if s.heldWill != nil {
		m.removeVisitor(s.heldWill)
	}

	s.heldWill = v
	v.held = true
	m.changes.touch(v)
}

// The flags of a visitor's record.
const (
	visitorResends = 1 << iota
	visitorOutdated
	visitorMuted
	visitorHeld
	visitorScoped
	visitorEnd
)

func (v *visitor) appendKey(dst []byte) []byte {
	dst = append(dst, recordVisitor)
	return binary.BigEndian.AppendUint64(dst, v.as.connectedAt)
}

// appendValue stores the names and the will in the form of a Connect.
func (v *visitor) appendValue(dst []byte) []byte {
	s := &v.as
	flags := bit(v.resends, visitorResends) |
		bit(v.outdated, visitorOutdated) |
		bit(v.muted, visitorMuted) |
		bit(v.held, visitorHeld) |
		bit(s.scoped, visitorScoped)

	dst = append(dst, flags)
	dst = appendNumbers(dst,
		s.connectedAt,
		uint64(s.conn.Node),
		uint64(v.began),
	)
	c := Connect{
		Connection:       s.conn.Number,
		ClientID:         s.client,
		User:             s.user,
		Will:             s.will,
		WillInstructions: s.willInstructions,
		WillCheck:        s.willCheck(),
	}
	return c.Append(dst)
}

func (l *loader) visitor() record {
	l.require(level.LateConnects)

	flags := l.flags(visitorEnd)
	v := &visitor{
		resends:  flags&visitorResends != 0,
		outdated: flags&visitorOutdated != 0,
		muted:    flags&visitorMuted != 0,
	}
	connectedAt := l.pastIndex()
	n := l.running(l.nodeNumber())
	v.began = l.time()
	c, isConnect := l.command().(*Connect)
	if !l.check(isConnect, "a visitor has no CONNECT") {
		return nil
	}

	unused := n.visitors[c.Connection] == nil && n.connections[c.Connection] == nil
	if !l.check(unused, "a visitor has the number of another connection") {
		return nil
	}

	m := l.machine
	v.as = session{
		client:           c.ClientID,
		user:             c.User,
		scoped:           l.scoped(flags&visitorScoped != 0, c.ClientID, c.User),
		conn:             Conn{Node: n.number, Incarnation: n.incarnation, Number: c.Connection},
		connectedAt:      connectedAt,
		will:             c.Will,
		willInstructions: c.WillInstructions,
	}
	v.as.checked = newCheckedWill(&v.as, c.WillCheck)
	l.check(c.WillRules == nil, "a visitor has a version of rules")
	m.addVisitor(v)
	l.check(m.counts.SessionBytes <= m.limits.SessionBytes, "visitors exceed the size limit of sessions")

	if flags&visitorHeld != 0 {
		free := m.Connected(c.ClientID) && m.sessions.byClient[c.ClientID].heldWill == nil
		if l.check(free, "no connection can hold a visitor's will") {
			m.holdWill(v)
		}
	}
	return v
}
