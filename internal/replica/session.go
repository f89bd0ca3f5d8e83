package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// sessions holds all sessions, with their timers and subscriptions.
type sessions struct {
	step     *step.Step
	accounts *account.Table

	byClient map[string]*session
	filters  topic.Trie[*session, subscriptionOptions] // the subscriptions of persistent sessions, except shared ones
	present  topic.Names[*session]                     // the connected sessions, by topic.Presence

	wills checkedWills // also those of visitors

	// The timers of disconnected sessions. A timer is urgent if a client may be waiting for its
	// effect, such as a will.
	urgentTimers, otherTimers schedule
	overdue                   []*schedule // by overdueIndex: expired timers that wait for the budget

	subscriptionBytes int64    // see Limits.SubscriptionBytes
	pageBytes         int64    // total size of the packet identifiers that wait for PUBREL; see session.pageCost
	unchargedBytes    int64    // see session.uncharged
	unconverted       []*block // blocks of queued deliveries that are still stored in the old format; see convert
}

func newSessions(s *step.Step, accounts *account.Table) sessions {
	return sessions{
		step:     s,
		accounts: accounts,
		byClient: map[string]*session{},
		wills:    checkedWills{first: map[*account.Account]*checkedWill{}},
	}
}

// session is the state of a client. Every connected client has one. A disconnected client has one
// only if its session is persistent.
type session struct {
	record.State
	willOwner

	overtaken  command.Conn // an earlier connection that was taken over but may still publish; see overtake
	connected  bool
	persistent bool
	lostShare  bool   // see Session.LostShare
	yields     bool   // see command.Connect.Yields
	expiry     uint32 // session expiry interval in seconds; 0: the session ends with the connection
	peak       int32  // of the map subscriptions, for container.Delete

	leftAt     int64    // consensus time of the end of conn; 0 if connected, or below level.LastSeen
	lastLink   uint64   // the last Link.Number of conn that was not refused
	clientHash uint64   // topic.RankHash of client; 0 until a keyed group needs it
	attempts   attempts // see session_rival.go
	heldWill   *visitor // see holdWill; nil while the session is disconnected

	subscriptions map[string]*storedSubscription // by filter, shared ones included
	queue         queue
	bookmark      *bookmark // position in the history; nil unless subscriptions began there
	cursors       []*cursor // new subscriptions' progress through the retained messages, by delivery number

	work       *sessionWork   // nil unless it has joined a work queue
	unreleased map[byte]*page // packet identifiers of publishes at QoS 2 that wait for PUBREL

	subscriptionBytes int64  // this session's part of sessions.subscriptionBytes
	memberships       int32  // number of shared subscriptions
	pages             int16  // number of pages in unreleased that are not empty
	checksums         uint16 // number of checksums in those pages

	willAt timer // publishes the will; runs only while the client is disconnected
	endAt  timer // ends the session; runs only while the client is disconnected

	match match
}

// Connected reports whether the client is connected to any node.
func (m *Machine) Connected(client string) bool {
	s := m.sessions.byClient[client]
	return s != nil && s.connected
}

// connect executes a Connect.
func (m *Machine) connect(c *command.Connect, res *effect.Result) effect.Outcome {
	if m.Bars(c) {
		return effect.Refused
	}

	conn := command.Conn{Node: res.Node, Incarnation: m.node(res.Node).incarnation, Number: c.Connection}
	last := m.lastConnect(c.ClientID)
	switch verdict := last.judge(conn, c.Mark); {
	case verdict != effect.Applied && !c.Mark.Gone:
		return verdict
	case m.keyValues.RulesChanged(c):
		return effect.Contested
	case verdict == effect.Applied:
		return m.attach(c, conn, last.attempts, res)
	default:
		return m.visit(c, conn, last.passedInQueue(conn, c.Mark))
	}
}

// attach makes the connection the current one of its client ID.
func (m *Machine) attach(c *command.Connect, conn command.Conn, before attempts, res *effect.Result) effect.Outcome {
	a := m.accounts.Pin(account.HolderOf(c.ClientID, c.User, m.trust.isScoped(c)))
	defer m.accounts.Unpin(a)

	// A session that would exceed the user's share or quota is replaced instead of resumed.
	old := m.sessions.byClient[c.ClientID]
	wantsResume := !c.Clean && m.Stored(c.ClientID) && m.takeoverOf(c, &m.step.Meter) == takeoverResumes
	present := wantsResume && m.accounts.Allows(m.exceedsResume(a, old))
	if !m.mayConnect(a, c, res.Node, old, present) {
		m.step.CountRefusal(&m.step.Counts.ConnectsRefused)
		return effect.Full
	}

	var overtaken command.Conn
	if old != nil {
		// The old connection's late messages get the session's user, so it must not change.
		if old.connected && old.user == c.User && !old.attempts.hasLaterVisitor() {
			overtaken = old.conn
		}

		// Count a failed attempt for work queue messages, except after a move: the old node may be
		// at fault.
		isBack := old.user == c.User
		if old.conn.Node == res.Node {
			m.failOldestJobs(old, old.queue.next, isBack)
		}
		if isBack {
			m.work.keepJobs(old)
		}

		m.takeOver(old, present, res)
		if old.user != c.User {
			m.ownerships.end(old, command.UntilSession)
		}
	}

	s := old
	if !present {
		s = &session{persistent: c.Expiry > 0}
		s.publisher = publisher{client: c.ClientID, user: c.User, account: a, createdAt: m.step.Index}
		m.sessions.byClient[c.ClientID] = s
		m.chargeSession(s, 1)
	}

	s.conn = conn
	s.connected = true
	s.leftAt = 0
	s.lastLink = 0
	s.expiry = c.Expiry
	s.willDelay = c.WillDelay
	s.yields = c.Yields
	if (overtaken != command.Conn{}) {
		m.overtake(s, overtaken)
	}
	unreviewed := present && m.trust.enforced && (s.userUnknown() || s.account != a || m.ReviewsSessions())
	if s.user != c.User || s.account != a {
		m.changeUser(s, c.User, a)
	}
	s.scoped = m.trust.isScoped(c)
	s.anonymous = c.User == "" && m.step.Level >= level.Shares
	if m.step.Level >= level.Presence {
		s.connectedAt = m.step.Index
		s.sender = nil // the cached sender names the previous connection
	}
	m.sessions.setWill(&s.willOwner, c)
	m.noteAttempt(s, before, c.Mark)
	if unreviewed {
		m.dropForbiddenShares(s)
	}

	// Tell the other parts of the state that the session is connected.
	m.groups.eachMembership(s, m.groups.resume)
	m.updateWorkers(s)
	m.step.Changes.Touch(s)
	m.node(res.Node).connections[c.Connection] = s
	m.sessions.indexPresence(s)
	m.sessions.chargeConnection(s, 1)

	s.addEffect(effect.Connected, res)
	if s.persistent {
		res.Effects[len(res.Effects)-1].Session = m.resume(s, present)
	}
	return effect.Applied
}

// mayConnect checks the limits, and then the user's shares and quotas. The new connection resumes
// the session old if present is true. Otherwise it replaces old, which may be nil.
func (m *Machine) mayConnect(a *account.Account, c *command.Connect, node int, old *session, present bool) bool {
	if !m.roomForConnection(old, node) || !m.accounts.Allows(m.exceedsSpareToChangeUser(a, c, old)) {
		return false
	}

	// With a large will, only a client that frees as much may pass a lowered limit on wills.
	exempt := present && m.ExemptsLargeWill(c)
	if present && c.Cost() <= resumedWill || exempt && old.frees(limit.ConnectionMemory+c.Cost()) {
		return m.mayResume(a, c, node, old)
	}

	persistent := present || c.Expiry > 0
	if persistent && !present && !m.sessions.roomForSession(old) {
		return false
	}
	if !m.sessions.roomForWill(old, c) {
		return false
	}

	if present {
		m.resuming = exempt && m.exceedsSpareToResume(a, c, old) == account.Excess{}
	} else {
		m.resuming = m.makesRoom(c, old)
	}
	e := m.exceedsConnect(a, c, node, old, persistent)
	m.resuming = false
	return m.accounts.Allows(e)
}

// mayResume is mayConnect for a session that resumes with a will that is exempt. Only its client
// can empty its queue, so it may use the spare memory, and a lowered limit on wills does not apply.
func (m *Machine) mayResume(a *account.Account, c *command.Connect, node int, old *session) bool {
	most := m.step.Limits.SessionBytes
	m.step.Limits.SessionBytes = m.step.Highest(limit.WillBytes)
	m.resuming = true

	fits := m.sessions.roomForWill(old, c) && m.accounts.Allows(m.exceedsConnect(a, c, node, old, true))

	m.resuming = false
	m.step.Limits.SessionBytes = most
	return fits && m.accounts.Allows(m.exceedsSpareToResume(a, c, old))
}

// roomForConnection reports whether the limits allow the node a new connection that replaces the
// session old, which may be nil.
func (m *Machine) roomForConnection(old *session, node int) bool {
	mostOverdue := m.step.Limits.Connections
	if follower.Is(node) {
		mostOverdue = MaxFollowerConnections
		if room, more := m.followers.connectionPool(old); !limit.Within(room.Size, room.Used, more) {
			return false
		}
	}
	if m.sessions.countOverdue(node) >= mostOverdue { // unsettled sessions have no other limit
		return false
	}

	replaces := m.step.Level >= level.FullTakeovers && old != nil && old.connected && old.conn.Node == node
	return limit.Within(m.step.Limits.Connections, len(m.node(node).connections), 1-limit.OneIf(replaces))
}

// roomForSession reports whether the limits allow a new persistent session that replaces the
// session old, which may be nil.
func (all *sessions) roomForSession(old *session) bool {
	return limit.Within(all.step.Limits.Sessions, all.step.Counts.Sessions, 1-limit.OneIf(old != nil && old.persistent))
}

// roomForWill reports whether the limits allow the CONNECT's will and client ID to replace those of
// the session old, which may be nil. A CONNECT that needs no more space is never refused.
func (all *sessions) roomForWill(old *session, c *command.Connect) bool {
	wants := c.Cost()
	had := 0
	if old != nil {
		had = old.cost()
	}
	return limit.Within(all.step.Limits.SessionBytes, all.step.Counts.SessionBytes, wants-had)
}

// takeOver prepares the existing session of a client ID for a new connection. The session continues
// if resumed is true, otherwise it ends.
//
// The will of the old connection is published for all protocol versions: in MQTT 5 because the
// connection or the session ends [MQTT-3.1.2-8], in 3.1.1 because the server closes the connection
// without a DISCONNECT. The exception is a will with a delay if the session continues, because the
// client has reconnected before the delay is over [MQTT-3.1.3-9].
func (m *Machine) takeOver(old *session, resumed bool, res *effect.Result) {
	if old.connected {
		m.endConnection(old, effect.Superseded, res)
	}
	if !resumed {
		m.endSession(old, res)
		return
	}

	if old.willDelay == 0 {
		m.publishWill(old, res)
	}
	m.ownerships.end(old, command.UntilConnection)
	old.willAt.stop()
	old.endAt.stop()
}

// Stored reports whether there is a session that a CONNECT of the client without clean start
// would resume.
func (m *Machine) Stored(client string) bool {
	s := m.sessions.byClient[client]
	return s != nil && s.expiry > 0 && !m.hasEnded(s)
}

// When a client disconnects from one node and connects to another, its CONNECT may be ordered
// before the last messages of the old connection. The client resends messages at QoS 1 and 2, but
// not at QoS 0. So from level.LateMessages on, late messages at QoS 0 are still published, as long
// as the client's messages stay in order.

// overtake records that the session's connection has taken over from conn, whose late messages at
// QoS 0 are still accepted.
func (m *Machine) overtake(s *session, conn command.Conn) {
	if m.step.Level < level.LateMessages {
		return
	}

	overtaken := m.node(conn.Node).overtaken
	if other := overtaken[conn.Number]; other != nil { // only a faulty node uses a number twice
		m.forgetOvertaken(other)
	}
	s.overtaken = conn
	overtaken[conn.Number] = s
}

// hasOvertaken reports whether messages of a superseded connection are still accepted.
func (s *session) hasOvertaken() bool { return s.overtaken != command.Conn{} }

// forgetOvertaken stops accepting messages of the superseded connection.
func (m *Machine) forgetOvertaken(s *session) {
	if s.hasOvertaken() {
		delete(m.node(s.overtaken.Node).overtaken, s.overtaken.Number)
		s.overtaken = command.Conn{}
		m.step.Changes.Touch(s)
	}
}

// publishOvertaken publishes a late message at QoS 0 of the superseded connection. After a late
// message at QoS 1 or 2, no more are accepted: the client will resend that message, and later
// messages at QoS 0 must not be published before it.
func (m *Machine) publishOvertaken(s *session, p *command.Publish, res *effect.Result) effect.Outcome {
	if !p.OutlivesConnection() {
		m.forgetOvertaken(s)
		return effect.Stale
	}

	// The effects must name the old connection, not the session's current one.
	from := &publisher{
		client:    s.client,
		user:      s.user,
		anonymous: s.anonymous,
		scoped:    s.scoped,
		account:   s.account,
		conn:      s.overtaken,
	}
	return m.publish(from, nil, p, res)
}

func (s *session) recipient() effect.Recipient {
	return effect.Recipient{Conn: s.conn, ClientID: s.client, User: s.user}
}

// addEffect adds an effect that concerns the session's connection.
func (s *session) addEffect(kind effect.Kind, res *effect.Result) {
	res.Effects = append(res.Effects, effect.Effect{Kind: kind, Conn: s.conn, ClientID: s.client, User: s.user})
}

// origin returns the session's publisher, or nil if the session is nil.
func (s *session) origin() *publisher {
	if s == nil {
		return nil
	}
	return &s.publisher
}

// fence is called when a client's claim passes on. Late messages of a connection that the client has
// taken over could otherwise overwrite what the next holder publishes.
func (m *Machine) fence(client string) {
	if m.step.Level < level.FencedHolders {
		return
	}
	if s := m.sessions.byClient[client]; s != nil {
		m.forgetOvertaken(s)
	}
}

// asClaimant returns what the claims need to know of the session's connection.
func (s *session) asClaimant() *claims.Client {
	return &claims.Client{ID: s.client, User: s.user, Scoped: s.scoped, Conn: s.conn, Account: s.account}
}
