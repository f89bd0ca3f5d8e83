package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// A CONNECT can wait in a node that is frozen or cut off, while its client gives up and connects
// elsewhere. So a CONNECT carries a mark, which says what its node knew before the connection began.
// A CONNECT with the same client ID that was applied after the mark is a rival. A CONNECT with a
// rival leaves the session alone (docs/internals/decisions/0023-late-connects.md).

// MarkSlack is how much later than another a mark must be to show that its connection began later.
const MarkSlack = 500 * time.Millisecond

// Mark tells how old a CONNECT is at most. It needs level.LateConnects.
type Mark struct {
	// Index is a transaction that was applied before the connection began, or before the node last
	// found it open.
	Index uint64
	// Time is a consensus time before the connection began, in ns.
	Time int64
	// Queued says that the connection may have waited long before the node accepted it. Connections
	// that are seconds apart can then have the same Time.
	Queued bool
	// Gone says that the client has left. If there is a rival, the connection becomes a visitor.
	Gone bool
}

// The flags of a Mark's encoding.
const (
	markQueued = 1 << iota
	markGone
	markEnd
)

// append appends nothing if the mark is nil.
func (k *Mark) append(dst []byte) []byte {
	if k == nil {
		return dst
	}
	dst = append(dst, bit(k.Queued, markQueued)|bit(k.Gone, markGone))
	return appendNumbers(dst, k.Index, uint64(k.Time))
}

func (d *decoder) mark() *Mark {
	d.require(level.LateConnects)

	flags := d.flags(markEnd)
	k := &Mark{
		Queued: flags&markQueued != 0,
		Gone:   flags&markGone != 0,
		Index:  d.Uvarint(),
		Time:   int64(d.Uvarint()),
	}
	d.check(k.Time >= 0, "the time of a mark is too large")
	return k
}

// AwaitsVerdict reports whether the CONNECT may have to be submitted again. The node must then keep
// the connection's other commands until it knows the outcome.
func (c *Connect) AwaitsVerdict() bool {
	return c.ClientWaits() || c.WillRules != nil || c.MayBeDropped()
}

// ClientWaits reports whether the CONNECT has a mark that does not say that its client has left.
func (c *Connect) ClientWaits() bool { return c.Mark != nil && !c.Mark.Gone }

// attempts sums up the marks of a client ID's connections, including visitors. It is zero if none
// had a mark.
type attempts struct {
	index   uint64 // of the last CONNECT that was added
	newest  int64  // the latest Mark.Time
	settled int64  // the same, without the session's connection as long as that has published nothing

	began int64 // the value of newest when the session's connection was added, or published after a later visitor
	gone  bool  // that connection's client has left

	overwritten bool // a later visitor has published since that connection last did
}

// The flags of the encoding of attempts.
const (
	attemptsGone = 1 << iota
	attemptsOverwritten
	attemptsEnd
)

// isPassed reports whether the client has left the session's connection, and a visitor from later
// has come before its remaining commands. That happens after several nodes have stalled.
func (a *attempts) isPassed() bool { return a.gone && a.hasLaterVisitor() }

// hasLaterVisitor reports whether a visitor that began after the session's connection has had the
// last word so far.
func (a *attempts) hasLaterVisitor() bool { return isLater(a.newest, a.began) }

// add records a CONNECT that is being applied.
func (a *attempts) add(index uint64, began int64) {
	a.index = index
	a.newest = max(a.newest, began)
}

func (a *attempts) append(dst []byte) []byte {
	dst = appendNumbers(dst,
		a.index,
		uint64(a.newest),
		uint64(a.settled),
		uint64(a.began),
	)
	return append(dst, bit(a.gone, attemptsGone)|bit(a.overwritten, attemptsOverwritten))
}

func (l *loader) attempts() attempts {
	l.require(level.LateConnects)

	a := attempts{
		index:   l.pastIndex(),
		newest:  l.time(),
		settled: l.time(),
		began:   l.time(),
	}
	flags := l.flags(attemptsEnd)
	a.gone = flags&attemptsGone != 0
	a.overwritten = flags&attemptsOverwritten != 0
	return a
}

// isLater reports whether the time of one mark shows that its connection began after another's.
func isLater(one, other int64) bool { return one-other > int64(MarkSlack) }

// timeOf returns the time of a mark that is being applied. A node whose clock runs ahead must not
// make all later connections look old.
func (m *Machine) timeOf(k *Mark) int64 { return min(k.Time, m.Time()) }

// lastConnect is what the state remembers of a client ID's connections.
type lastConnect struct {
	attempts
	conn        Conn   // the last connection that had the session
	connectedAt uint64 // index of its CONNECT
}

func (s *session) lastConnect() lastConnect { return lastConnect{s.attempts, s.conn, s.connectedAt} }

// lastConnect returns zero if the client ID is unknown or forgotten.
func (m *Machine) lastConnect(client string) lastConnect {
	if s := m.sessions.byClient[client]; s != nil {
		return s.lastConnect()
	}
	if d := m.departed.find(client); d != nil {
		return d.lastConnect
	}
	return lastConnect{}
}

// judge returns Applied if a connection with the mark, which may be nil, has no rival. Otherwise
// it returns Outdated or Contested.
func (last *lastConnect) judge(conn Conn, k *Mark) Outcome {
	if k == nil {
		return Applied
	}

	rival := last.connectedAt > k.Index && !last.conn.acceptedBefore(conn)
	visited := last.index > max(k.Index, last.connectedAt)
	switch {
	case (rival || visited) && isLater(last.newest, k.Time), last.passedInQueue(conn, k):
		return Outdated
	case rival:
		return Contested
	}
	return Applied
}

// passedInQueue reports whether the last connection was behind conn in the queue of a listener that
// stood still.
func (last *lastConnect) passedInQueue(conn Conn, k *Mark) bool {
	return k.Queued && last.connectedAt > k.Index && conn.acceptedBefore(last.conn)
}

// acceptedBefore reports whether one node has accepted first c, and then other.
func (c Conn) acceptedBefore(other Conn) bool {
	if c.Node != other.Node {
		return false
	}
	return c.Incarnation < other.Incarnation || c.Incarnation == other.Incarnation && c.Number < other.Number
}

// noteAttempt records the mark of a session's new connection, which may be nil. The argument before
// is what was known of the client ID.
func (m *Machine) noteAttempt(s *session, before attempts, k *Mark) {
	m.departed.forget(s.client)

	s.attempts = before
	s.attempts.settled = before.newest
	if k != nil {
		s.attempts.add(m.index, m.timeOf(k))
	}
	s.attempts.began = s.attempts.newest
	s.attempts.gone = k != nil && k.Gone
	s.attempts.overwritten = false
}

// endLateMessages stops accepting messages of the client's other connections, because they would
// follow what the session's connection has done.
func (m *Machine) endLateMessages(s *session) {
	m.forgetOvertaken(s)
	if s.heldWill != nil {
		m.removeVisitor(s.heldWill)
	}

	a := &s.attempts
	if a.hasLaterVisitor() {
		a.began = a.newest
		a.overwritten = false
		m.changes.touch(s)
	}
	if a.settled != a.newest {
		a.settled = a.newest
		m.changes.touch(s)
	}
}

// HangUp reports that a client has left while its CONNECT was being ordered. It precedes the
// connection's other commands, and says what Mark.Gone would have said.
type HangUp struct{ Connection uint64 }

func (c *HangUp) connection() uint64 { return c.Connection }

// Append implements Command.
func (c *HangUp) Append(dst []byte) []byte { return appendHead(dst, kindHangUp, c.Connection) }

func (d *decoder) hangUp() *HangUp {
	d.require(level.LateConnects)
	return &HangUp{Connection: d.connection()}
}

func (m *Machine) noteHangUp(s *session, res *Result) Outcome {
	if s.attempts.index == 0 {
		return Invalid // the CONNECT had no mark
	}
	m.meter.count(1, recordPrice)

	s.attempts.gone = true
	m.changes.touch(s)
	if s.heldWill != nil {
		m.endVisit(s.heldWill, true, res)
	}
	return Applied
}
