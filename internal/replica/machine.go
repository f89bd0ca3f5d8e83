package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/bans"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/marks"
	"github.com/foxmq/foxmq/internal/replica/once"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/replica/timers"
)

// Machine is the replicated state machine. See the package comment.
type Machine struct {
	step step.Step
	meta meta

	// The parts that have packages of their own.
	accounts    account.Table
	bans        bans.Table
	bridges     bridges.Table
	claims      claims.Table
	corrections corrections.Table
	keyValues   keyvalue.Table
	marks       marks.Table
	once        once.Table
	timers      timers.Table

	// The rest of the state. The package comment lists its files.
	members    memberSet
	followers  followers
	sessions   sessions
	departed   departedTable
	groups     groups
	retained   retained
	ownerships ownerships
	work       work
	waiting    waitingMessages
	parking    parking
	running    runningClock
	tree       tree
	budgets    budgets
	agreed     agreedLimits
	trust      trustState

	observer Observer
	hasher   record.Hasher
	outcomes [effect.OutcomeEnd]uint64 // number of transactions with each Outcome

	// These fields are used while a transaction is applied.
	resuming    bool // the limits are being checked for an exempt CONNECT; see mayConnect
	submitter   int  // the node whose transaction it is
	task        task
	expectation expectation
	wasted      wastedEvictions
	matching    matching
	topics      command.Interner
	decoder     command.Decoder   // of runCommand; the table of commands would move a local one to the heap
	loans       []command.Publish // memory into which the next publishes are decoded; see Lend
}

// meta is the part of the state that every transaction changes.
type meta struct {
	record.State
	step *step.Step // has the index, the time, the gaps and the level

	bodies uint64 // number of queued messages created so far, which is also the last ID given to one

	switches uint64           // how often the members have changed
	width    int              // the highest member number ever used, plus 1
	poll     *membership.Poll // the vote on the next list of members
}

// New returns an empty state machine for a cluster with the given number of founding members.
func New(members int, limits limit.Limits) *Machine {
	m := &Machine{step: step.New(limits)}
	s := &m.step

	m.accounts = account.New(s, host{m})
	m.bans = bans.New(s, host{m})
	m.bridges = bridges.New(s, host{m})
	m.claims = claims.New(s, &m.accounts, host{m})
	m.corrections = corrections.New(s, host{m})
	m.keyValues = keyvalue.New(s, host{m})
	m.marks = marks.New(s, host{m})
	m.once = once.New(s, &m.accounts)
	m.timers = timers.New(s, &m.accounts, host{m})

	m.meta = meta{step: s}
	m.running = runningClock{step: s}
	m.agreed = agreedLimits{step: s, members: &m.members}
	m.trust = trustState{step: s, members: &m.members, slice: reviewSlice, stored: map[rulesDigest]*storedRules{}}
	m.resetMembers(members)
	m.resetFollowers()

	m.sessions = newSessions(s, &m.accounts)
	m.departed = departedTable{step: s, byHash: map[clientHash]*departed{}}
	m.groups = groups{step: s, waiting: &m.waiting, byName: map[string]*group{}}
	m.retained = retained{step: s, ownerships: &m.ownerships, accounts: &m.accounts, replayed: map[version]*body{}}
	m.ownerships = ownerships{
		step:   s,
		timers: &m.timers,
		byID:   map[uint64]*ownership{},
		live:   map[ownershipKey]*ownership{},
	}
	m.waiting = waitingMessages{step: s, accounts: &m.accounts, agreed: &m.agreed, retained: &m.retained}
	m.work = newWork(s, &m.waiting)
	m.parking = parking{step: s}

	m.decoder = command.NewDecoder(nil, s.Level, &m.topics)
	m.hasher.Seal()
	m.matching.init(&s.Meter)
	return m
}

// Index returns the index of the last transaction, 0 before the first.
func (m *Machine) Index() uint64 { return m.step.Index }

// Origin says where a transaction comes from.
type Origin struct {
	Node    int  // the member or follower that submitted it
	Carrier int  // the member whose event holds it
	First   bool // it is the first of its batch to be applied, and pays for verifying the signature
}

// Apply is ApplyFrom for a member's own transaction.
func (m *Machine) Apply(now int64, member int, tx []byte, res *effect.Result) {
	m.ApplyFrom(now, Origin{Node: member, Carrier: member}, tx, res)
}

// ApplyFrom applies the next transaction of the stream and stores the result in res. The argument
// now is its event time in ns. ApplyFrom reuses the memory of res.Effects and does not keep tx.
// The caller must first ask Admits about a member's transaction, and Judge about a follower's.
//
// The order of its phases is part of the machine level: nodes that ran them in another order would
// compute another state.
func (m *Machine) ApplyFrom(now int64, from Origin, tx []byte, res *effect.Result) {
	m.step.Index++
	m.beginWork()

	// Advance the time.
	before := m.step.Time
	m.advance(now)
	m.submitter = from.Node
	m.NoteExpectation(from.Node, tx)
	m.running.submitter = from.Carrier
	if len(m.sessions.unconverted) > 0 {
		m.sessions.convert(before)
	}

	// Clearing the result and filling it field by field is faster than copying a struct literal.
	effects := res.Effects[:0]
	*res = effect.Result{}
	res.Index = m.step.Index
	res.Time = m.step.Time
	res.Gaps = m.step.Gaps + m.step.Shift
	res.Shift = m.step.Shift
	res.Node = from.Node
	res.Outcome = effect.Ignored
	res.Effects = effects

	// Expire and fire what is due. The submitter has not caused that work, and does not pay for it.
	m.task.scheduled = TaskExpiry
	m.runDue(res)
	m.task.scheduled = ""
	m.step.Meter.Take()

	// Decode and execute the command.
	m.runCommand(tx, res)
	m.decoder.Rest = nil // it points into tx

	// Assign the jobs and claims that either of those phases has made available.
	if len(m.work.due) > 0 {
		m.work.assignJobs(res)
	}
	if m.claims.Unsettled() {
		m.claims.Settle(res)
	}

	// Account for the transaction.
	if follower.Is(from.Node) {
		m.budgets.billFollower(from)
	} else {
		budget := m.budgetOf(from.Node)
		m.budgets.bill(budget, &budget.balance)
	}
	res.Drops = m.step.TakeDrops()
	m.outcomes[res.Outcome]++

	// Hash the result into the stream's tree, now that it has all its effects.
	if res.InTree {
		m.tree.add(res)
	}
	m.task = task{}
}

// beginWork resets what is counted for one transaction.
func (m *Machine) beginWork() {
	m.step.Messages = 0
	m.step.Meter = step.Meter{}
	m.wasted = wastedEvictions{}
}

// runDue does what has come due since the last transaction.
func (m *Machine) runDue(res *effect.Result) {
	m.retained.expire(m.step.Time)
	if !m.once.Empty() {
		m.once.Forget()
	}
	if m.claims.NeedsClock() { // these checks are inlined, and save the calls
		m.claims.Expire()
	}
	m.bans.Expire(res)

	m.runTimers(res)
	if !m.timers.Empty() {
		m.timers.FireDue(res)
	}

	if len(m.work.expiring)+len(m.work.idle) > 0 {
		m.expireWork()
	}
	if len(m.work.resting) > 0 {
		m.endRests()
	}
	if len(m.work.isolations) > 0 {
		m.work.endIsolations()
	}
	if m.switching() {
		m.switchList(res)
	}
	if m.trust.review.due() <= m.step.Running {
		m.continueReview(res)
	}
}

// runCommand decodes a transaction, and executes its command if it is its node's next one.
func (m *Machine) runCommand(tx []byte, res *effect.Result) {
	m.step.Meter.Count(1, limit.TransactionPrice)

	res.Event = [8]byte(m.tree.event[:])
	res.InTree = m.step.Level >= level.Receipts

	d := &m.decoder
	d.Reset(tx, m.step.Level)
	if res.InTree {
		res.Salt = d.Salt()
		d.Expectation()
	}
	res.Header = d.Header()

	switch {
	case d.Err != nil:
		return
	case follower.Is(res.Node) && d.AtStart():
		res.Outcome = m.runStart(d, res)
		return
	case !follower.Is(res.Node) && d.AtCaughtUp():
		res.Header = command.Header{} // it has no number
	case !m.isNext(res):
		return
	case d.AtPart():
		res.Outcome = m.runPart(d, res)
		return
	default:
		m.useNumber(m.node(res.Node))
	}

	m.step.Meter.Count(1, command.DecodingPrice(d.Rest, m.step.Level))
	cmd := m.decode(d)
	if d.Err != nil {
		res.Outcome = effect.Invalid
		return
	}
	res.Outcome = m.execute(cmd, res)
}

// isNext reports whether the transaction is the next one expected from its node. The first
// transaction of a higher incarnation (run of the node) shows that a member has restarted, so its
// earlier connections have ended. A follower needs a StartFollower for that.
func (m *Machine) isNext(res *effect.Result) bool {
	n := m.node(res.Node)
	switch {
	case follower.Is(res.Node):
		next := command.Header{Incarnation: n.incarnation, Number: n.next}
		return m.followers.byNumber[res.Node].started && res.Header == next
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
