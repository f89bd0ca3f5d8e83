package replica

import (
	"net/netip"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Machine is the replicated state machine. See the package comment.
type Machine struct {
	meta
	limits        Limits // initialLimits, with the values that the members have agreed on
	initialLimits Limits

	// The parts of the state. The package comment lists their files.
	members    memberSet
	followers  followers
	sessions   sessions
	departed   departedTable
	groups     groups
	retained   retained
	work       work
	parking    parking
	accounts   accounts
	bans       bans
	bridges    bridges
	keyValues  keyValues
	once       onceIDs
	claims     claimTable
	timers     timers
	ownerships ownerships
	running    runningClock
	tree       tree
	budgets    budgets
	agreed     agreedLimits
	trust      trustState

	observer Observer
	changes  changes
	hasher   stateHasher
	counts   Counts             // some fields are not kept here, but computed by Machine.Counts
	outcomes [outcomeEnd]uint64 // number of transactions with each Outcome

	// These fields are used while a transaction is applied.
	messages    uint32 // number of messages delivered so far at this index
	resuming    bool   // the limits are being checked for an exempt CONNECT; see mayConnect
	submitter   int    // the node whose transaction it is
	expectation expectation
	meter       meter
	matching    matching
	topics      interner
	loans       []Publish // memory into which the next publishes are decoded; see Lend
	drops       []loss.Drop

	dropIndex    map[dropKey]int // of drops; nil unless there are very many
	looseEffects int             // the constant of that name, except in tests
}

// meta is the part of the state that every transaction changes.
type meta struct {
	recordState
	index  uint64 // index of the last transaction
	time   int64  // consensus time of the last transaction, minus long pauses ("gaps", clock.go)
	gaps   int64  // total length of the gaps, in ns
	bodies uint64 // number of queued messages created so far, which is also the last ID given to one
	level  uint64 // machine level, see package level

	switches uint64           // how often the members have changed
	width    int              // the highest member number ever used, plus 1
	poll     *membership.Poll // the vote on the next list of members
}

// New returns an empty state machine for a cluster with the given number of founding members.
func New(members int, limits Limits) *Machine {
	m := &Machine{meta: meta{level: level.First}, limits: limits, initialLimits: limits}
	m.agreed.members = &m.members
	m.trust = trustState{members: &m.members, slice: reviewSlice, stored: map[rulesDigest]*storedRules{}}
	m.looseEffects = looseEffects
	m.resetMembers(members)
	m.resetFollowers()

	m.sessions.byClient = map[string]*session{}
	m.departed = departedTable{changes: &m.changes, meter: &m.meter, byHash: map[clientHash]*departed{}}
	m.accounts.byHolder = map[Holder]*account{}
	m.accounts.unnormalized = map[Holder]bool{}
	m.groups = groups{changes: &m.changes, meter: &m.meter, byName: map[string]*group{}}
	m.ownerships = ownerships{
		changes: &m.changes,
		meter:   &m.meter,
		timers:  &m.timers,
		byID:    map[uint64]*ownership{},
		live:    map[ownershipKey]*ownership{},
	}
	m.retained = retained{
		ownerships: &m.ownerships,
		changes:    &m.changes,
		meter:      &m.meter,
		limits:     &m.limits,
		accounts:   &m.accounts,
		replayed:   map[version]*body{},
	}
	m.bans = bans{
		changes:  &m.changes,
		byTarget: map[BanTarget]*ban{},
		networks: map[netip.Prefix]bool{},
		aliases:  map[string]bool{},
	}
	m.keyValues = keyValues{changes: &m.changes, byKey: map[string]*storedKeyValue{}}
	m.bridges.byName = map[string]*bridge{}
	m.work = newWork(&m.changes, &m.meter)
	m.claims = claimTable{changes: &m.changes, meter: &m.meter}

	m.hasher.sum = m.hasher.hash.Sum()
	m.matching.init(&m.meter)
	return m
}

// Index returns the index of the last transaction, 0 before the first.
func (m *Machine) Index() uint64 { return m.index }

// Origin says where a transaction comes from.
type Origin struct {
	Node    int  // the member or follower that submitted it
	Carrier int  // the member whose event holds it
	First   bool // it is the first of its batch to be applied, and pays for verifying the signature
}

// Apply is ApplyFrom for a member's own transaction.
func (m *Machine) Apply(now int64, member int, tx []byte, res *Result) {
	m.ApplyFrom(now, Origin{Node: member, Carrier: member}, tx, res)
}

// ApplyFrom applies the next transaction of the stream and stores the result in res. The argument
// now is its consensus time in ns. ApplyFrom reuses the memory of res.Effects and does not keep tx.
// The caller must first ask Admits about a member's transaction, and Judge about a follower's.
//
// The order of its phases is part of the machine level: nodes that ran them in another order would
// compute another state.
func (m *Machine) ApplyFrom(now int64, from Origin, tx []byte, res *Result) {
	m.index++
	m.messages = 0
	m.meter = meter{}

	// Advance the time.
	before := m.time
	m.advance(now)
	m.submitter = from.Node
	m.NoteExpectation(from.Node, tx)
	m.running.submitter = from.Carrier
	if len(m.sessions.unconverted) > 0 {
		m.convert(before)
	}

	// Clearing the result and filling it field by field is faster than copying a struct literal.
	effects := res.Effects[:0]
	*res = Result{}
	res.Index = m.index
	res.Time = m.time
	res.Gaps = m.gaps
	res.Node = from.Node
	res.Outcome = Ignored
	res.Effects = effects

	// Expire and fire what is due. The submitter has not caused that work, and does not pay for it.
	m.runDue(res)
	m.meter.take()

	// Decode and execute the command.
	m.runCommand(tx, res)

	// Assign the jobs and claims that either of those phases has made available.
	if len(m.work.due) > 0 {
		m.assignJobs(res)
	}
	if m.claims.unsettled != nil {
		m.settleClaims(res)
	}

	// Account for the transaction.
	if follower.Is(from.Node) {
		m.billFollower(from)
	} else {
		budget := m.budgetOf(from.Node)
		m.bill(budget, &budget.balance)
	}
	if m.drops != nil {
		res.Drops = m.drops
		m.drops = nil
		m.dropIndex = nil
	}
	m.outcomes[res.Outcome]++

	// Hash the result into the stream's tree, now that it has all its effects.
	if res.InTree {
		m.tree.add(res)
	}
}

// runDue does what has come due since the last transaction.
func (m *Machine) runDue(res *Result) {
	m.retained.expire(m.time)
	if m.once.byKey != nil {
		m.forgetOnce()
	}
	if len(m.claims.lapsed) > 0 {
		m.expireClaims()
	}
	if len(m.claims.reserved) > 0 {
		m.endReservations()
	}
	m.expireBans(res)

	m.runTimers(res)
	if len(m.timers.next) > 0 {
		m.fireTimers(res)
	}

	if len(m.work.expiring)+len(m.work.idle) > 0 {
		m.expireWork()
	}
	if len(m.work.resting) > 0 {
		m.endRests()
	}
	if m.switching() {
		m.switchList(res)
	}
	if m.trust.review.due() <= m.running.now {
		m.continueReview(res)
	}
}

// runCommand decodes a transaction, and executes its command if it is its node's next one.
func (m *Machine) runCommand(tx []byte, res *Result) {
	m.meter.count(1, transactionPrice)

	res.Event = [8]byte(m.tree.event[:])
	res.InTree = m.level >= level.Receipts

	d := newDecoder(tx, m.level, &m.topics)
	if res.InTree {
		res.salt = d.salt()
		d.expectation()
	}
	res.Header = d.header()

	switch {
	case d.Err != nil:
		return
	case follower.Is(res.Node) && d.atStart():
		res.Outcome = m.runStart(&d, res)
		return
	case !follower.Is(res.Node) && d.atCaughtUp():
		res.Header = Header{} // it has no number
	case !m.isNext(res):
		return
	case d.atPart():
		res.Outcome = m.runPart(&d, res)
		return
	default:
		m.useNumber(m.node(res.Node))
	}

	m.meter.countDecoding(m.withoutTime(d.Rest), m.level)
	cmd := m.decode(&d)
	if d.Err != nil {
		res.Outcome = Invalid
		return
	}
	res.Outcome = m.execute(cmd, res)
}

// isNext reports whether the transaction is the next one expected from its node. The first
// transaction of a higher incarnation (run of the node) shows that a member has restarted, so its
// earlier connections have ended. A follower needs a StartFollower for that.
func (m *Machine) isNext(res *Result) bool {
	n := m.node(res.Node)
	switch {
	case follower.Is(res.Node):
		return m.followers.byNumber[res.Node].started && res.Header == Header{n.incarnation, n.next}
	case res.Header.Incarnation < n.incarnation:
		return false
	case res.Header.Incarnation > n.incarnation:
		if res.Header.Number != 0 {
			return false
		}

		m.releaseMember(n, res)
		m.dropAssemblies(n)
		n.incarnation = res.Header.Incarnation
		n.next = 0
	}
	return res.Header.Number == n.next
}

// useNumber counts a node's transaction.
func (m *Machine) useNumber(n *node) {
	n.next++
	n.showLife()

	if parts := &n.assemblies[partLane]; parts.filled > 0 {
		parts.drop(m) // the transaction has arrived whole after all
	}
}

// execute executes a decoded command, with the session of its connection if that is live.
func (m *Machine) execute(cmd Command, res *Result) Outcome {
	if outcome := m.may(res.Node, cmd); outcome != Applied {
		return outcome
	}

	var s *session
	if c, ok := cmd.(connectionCommand); ok {
		s = m.node(res.Node).connections[c.connection()]
	}
	if s != nil && m.ReviewsSessions() {
		m.reviewAhead(s, res)
	}
	if s == nil || !s.connected {
		return m.executeWithoutSession(cmd, res)
	}

	m.expandBookmark(s)
	switch c := cmd.(type) {
	case *Publish:
		if s.attempts.isPassed() {
			m.lose(loss.ConnectionReplaced, s.owner(), 1)
			return Stale
		}
		m.endLateMessages(s)
		if c.Link != (Link{}) {
			return m.publishLinked(s, c, res)
		}
		return m.publish(s, c, res)
	case *Release:
		return m.release(s, c.PacketID)
	case *Subscribe:
		return m.subscribe(s, c, res)
	case *Recall:
		return m.recall(s, c, res)
	case *Unsubscribe:
		return m.unsubscribe(s, c, res)
	case *HangUp:
		return m.noteHangUp(s, res)
	case *CheckWill:
		return m.checkWill(s, &c.Check)
	case *ForgetClaims:
		return m.forgetClaims(s)
	case *Ack:
		return m.acknowledge(s, c)
	case *FailJob:
		return m.failJob(s, c.Number, c.Why)
	case *SteerWorker:
		return m.steerWorker(s, c)
	case *Replay:
		return m.continueReplay(s, c, res)
	case *End:
		return m.end(s, c, res)
	}
	return Invalid // a second CONNECT on the same connection
}

// standalone is a command that belongs to no connection, and applies itself.
type standalone interface {
	apply(m *Machine, res *Result) Outcome
}

// executeWithoutSession executes a command that has no live connection.
func (m *Machine) executeWithoutSession(cmd Command, res *Result) Outcome {
	if c, ok := cmd.(connectionCommand); ok {
		if v := m.node(res.Node).visitors[c.connection()]; v != nil {
			return m.executeVisiting(v, cmd, res)
		}
	}

	switch c := cmd.(type) {
	case *Connect:
		m.runOverdueTimers(c.ClientID, res)
		return m.connect(c, res)
	case standalone:
		return c.apply(m, res)
	case *Approve:
		approval := membership.Approval{Member: res.Node, List: c.List, Until: c.Until}
		return m.updatePoll(m.poll.Approve(m.members.list, approval, m.Time()))
	case *Confirm:
		return m.updatePoll(m.poll.Confirm(m.members.list, c.List, &c.Promise, m.Time()))
	case *Publish:
		if s := m.node(res.Node).overtaken[c.Connection]; s != nil {
			return m.publishOvertaken(s, c, res)
		}
	case *End:
		if m.noteClosure(c, res) {
			return Applied
		}
	case *Tick:
		return Applied
	}
	return Stale
}

// effect adds an effect that concerns the session's connection.
func (r *Result) effect(kind Kind, s *session) {
	r.Effects = append(r.Effects, Effect{Kind: kind, Conn: s.conn, ClientID: s.client, User: s.user})
}
