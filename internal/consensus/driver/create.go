package driver

import (
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// maxCreations bounds the events that one call of create makes. Only a node that is a quorum by
// itself makes more than one.
const maxCreations = 16

// creator is the state needed for creating this node's events ("own events"). A witness is a
// member's first event in a round.
type creator struct {
	own      *vertex         // the last own event, nil if none
	ownEvent *event.Event    // its event, which is needed even if a fork has pushed the vertex out of the window
	seq      uint64          // sequence number of the last own event, 0 if none
	first    uint64          // sequence number of the first own event since the start
	last     int64           // when the last own event was created, in the driver's own time
	made     [madeKept]int64 // creation times of own events, by sequence number modulo madeKept

	seen          []*vertex // by creator: its last event that an own event has used as a parent
	others        []*vertex // the last result of otherParents
	unseen        members   // creators of events that were inserted since the last own event
	unseenMatters bool      // one of these events has transactions or is a witness
	changed       bool      // events were inserted since plan last checked for an urgent reason to create an event
	echoRound     int64     // highest round in which an own event sees witnesses of a supermajority

	// These fields belong to Driver.linger. Times are in the driver's own time.
	opening    int64 // the latest round that an own event could open, that is, be this node's witness of
	openAt     int64 // when opening that round became possible
	lingerTill int64 // until when the event that opens that round has to wait

	undecided  int   // number of own events since a round was last decided
	median     int64 // median delay to the connected peers, in ns
	minAverage int64 // minimum average interval between own events of any kind, in ns
	interval   int64 // interval before an own event that is not urgent, in ns; see Policy.MinInterval
	pace       int64 // lower bound on interval, set by SetPace
	err        error // why the last own event could not be created, nil if it was
}

// plan describes an own event to be created.
type plan struct {
	others  []*vertex // the parents that other members have created, sorted by creator
	preview consensus.Preview
}

// create creates own events as long as there is a reason to.
func (d *Driver) create() {
	for range maxCreations {
		if !d.mayCreate() {
			return
		}
		p, reason := d.plan()
		if !reason {
			return
		}

		made := d.makeEvent(p)
		if !made {
			return
		}
		d.insertArrivals()
		d.fillInOutlines()
	}
}

// mayCreate reports whether the node may create events at all. After an own event has become stale
// (it will never be ordered), the caller must first submit that event's transactions again, or
// newer transactions would overtake them.
func (d *Driver) mayCreate() bool {
	allowed := d.boot.active && !d.held
	stopped := d.engine.Err() != nil || d.double.Seq > 0
	return allowed && !stopped && len(d.ready.Stale) == 0 && !d.mustCatchUp()
}

// plan plans the next own event and reports whether there is a reason to create it
// (docs/internals/consensus.md, "When to make an event"). Urgent reasons: the event would (a) open
// a round, or (b) be the first own event to see a supermajority of the round's witnesses. Reasons
// that wait for an interval: (c) transactions are waiting, or (d) other members have new events.
func (d *Driver) plan() (plan, bool) {
	c := &d.creator
	d.checkRefill()
	if p, reason, enabled := d.planRoundRobin(); enabled {
		return p, reason
	}
	if d.time < d.earliestCreation() {
		return plan{}, false
	}

	payload := d.wantsEvent()
	work := d.window.unorderedEvents > 0
	due := d.time >= c.last+d.spacing()
	mayBeUrgent := work && c.changed
	mayBeRegular := due && (payload || work)
	if !mayBeUrgent && !mayBeRegular {
		return plan{}, false
	}

	p := plan{others: d.otherParents()}
	unseen := len(p.others) > 0

	// Reasons (c) and (d).
	if due && !d.capped() && (payload || work && unseen) {
		p.preview = d.preview(p.others)
		return p, !d.linger(p.preview)
	}

	// Reasons (a) and (b).
	if !mayBeUrgent {
		return plan{}, false
	}
	p.preview = d.preview(p.others)
	if d.linger(p.preview) {
		return plan{}, false
	}
	c.changed = false

	firstToSeeQuorum := unseen && p.preview.Echoes >= d.quorum && p.preview.Round > c.echoRound
	return p, p.preview.Advances || firstToSeeQuorum
}

// capped reports whether events that are not urgent (reasons (c) and (d); see Driver.plan) must
// wait because too many own events are not echoed yet. A peer echoes an event by creating a
// descendant of it. The limit is higher while rounds are decided, and has two exceptions:
//
//   - If all transactions are ordered, no peer has a reason to create events, so new transactions
//     must not wait for an echo.
//   - If there are new events from a supermajority, this node included, the limit does not apply.
//     Otherwise, after a partition heals, nodes that have all reached the limit would wait for each
//     other for ever.
func (d *Driver) capped() bool {
	limit := uint64(d.policy.MaxUnechoed)

	// With prompt clients, the cluster is idle only until their refill.
	busy := d.decidedAt > d.idleAt || d.refill.prompt()
	deciding := busy && d.time < d.decidedAt+4*d.creator.median // a round takes two delays
	if deciding && d.hasPayload() {
		// A busy member needs about nine events in a round trip, or later transactions overtake
		// its own.
		limit *= 3
	}

	exempt := d.window.unorderedEvents == 0 || d.creator.unseen.count()+1 >= d.quorum
	return !exempt && d.unechoed() >= limit
}

// unechoed counts the own events after the last one that a supermajority, this node included,
// has echoed.
func (d *Driver) unechoed() uint64 {
	return d.creator.seq - d.byQuorum(func(p *peer) uint64 { return p.echo })
}

// otherParents returns the tips (newest events of other creators) that are not parents of an
// earlier own event, at most one of each creator. The slice is valid until the next call.
func (d *Driver) otherParents() []*vertex {
	own := d.creator.own
	afresh := own == nil || own.ancient
	others := d.creator.others[:0]
	for c := range d.peers {
		if c == d.self {
			continue
		}
		t := d.chooseParent(c)
		if t != nil && (afresh || t != d.creator.seen[c]) {
			others = append(others, t)
		}
	}
	d.creator.others = others
	return others
}

// chooseParent chooses which of a creator's newest events to use as a parent. A creator that has
// forked has several, one on each branch. The choice stays on the same branch as before, because
// consensus lets a chain see another branch only from a new round on. It does switch if no round
// is decided for a while: the creator may have lost the chosen branch in a power failure, and if
// too few members build on the other branch, no round would be decided and neither branch would
// become ancient.
func (d *Driver) chooseParent(creator int) *vertex {
	seen := d.creator.seen[creator]
	onBranch := seen != nil && !seen.ancient && !d.stalled()

	var best *vertex
	for _, t := range d.window.tips[creator] {
		if t.ancient || onBranch && !t.descends(seen) {
			continue
		}
		t = d.latestInsertable(t, seen)
		if t == nil || t.ancient {
			continue
		}
		if best == nil || t.event.Seq > best.event.Seq {
			best = t
		}
	}
	return best
}

// latestInsertable returns the latest event, t or one of its creator's earlier events, that every
// node will soon be able to insert. The search stops early if it reaches the event seen, which
// already is a parent of an own event.
//
// An event may have a missing parent that became ancient (too old to be ordered or waited for) only
// a few rounds ago. A node that has not decided those rounds yet still waits for the parent, which
// a faulty member may have invented. If own events descended from that event, such a node could not
// insert them and would be stuck.
//
// If no round is decided for a while, t is returned anyway if its creator has not forked, because
// two nodes that return from a partition could otherwise wait for each other. If more than f
// creators have forked, t is then returned whoever created it.
func (d *Driver) latestInsertable(t, seen *vertex) *vertex {
	if d.gapsExpired(t) {
		return t
	}
	timedOut := d.time >= d.decidedAt+d.gapTimeout()
	if timedOut && d.mayBuildOn(t.event.Creator) {
		return t
	}

	for t != nil && t != seen && !t.gone && !d.gapsExpired(t) {
		t = t.selfParent
	}
	if t == nil || t.gone {
		return nil
	}
	return t
}

// mayBuildOn reports whether the creator has not forked, or more creators have forked than may
// be faulty.
func (d *Driver) mayBuildOn(creator int) bool {
	return d.window.branches(creator) <= 1 || d.window.forked() > d.faults
}

// gapsExpired reports whether all missing ancestors of an event have been ancient for long enough
// that no node still waits for them.
func (d *Driver) gapsExpired(t *vertex) bool {
	return t.chainGap < d.thresholds[0] && t.gap < d.thresholds[margin/2]
}

// gapTimeout returns after how many ns without a decided round own events may build on events with
// recently missing parents. It is about ten one-way delays.
func (d *Driver) gapTimeout() int64 { return min(25*d.creator.interval, stallTimeout) }

// preview asks the engine which round an own event with these parents from other members would
// have, and what it would see.
func (d *Driver) preview(others []*vertex) consensus.Preview {
	parents := make([]event.ID, 0, usualMembers)
	if d.creator.own != nil {
		parents = append(parents, d.creator.ownEvent.ID())
	}
	for _, o := range others {
		parents = append(parents, o.event.ID())
	}
	return d.engine.Preview(d.self, parents)
}

// makeEvent creates an own event, inserts it and sends it to the peers. It returns false if the
// event cannot be signed; the driver's caller then gets the transactions back in Ready.Stale.
func (d *Driver) makeEvent(p plan) bool {
	c := &d.creator
	e := d.compose(p.others)
	c.last = d.time
	if err := d.seal(e); err != nil {
		c.err = err
		if len(e.Payload) > 0 {
			d.ready.Stale = append(d.ready.Stale, e)
		}
		return false
	}

	c.err = nil
	c.seq = e.Seq
	c.undecided++
	c.made[e.Seq%uint64(len(c.made))] = d.time

	for _, o := range p.others {
		c.seen[o.event.Creator] = o
	}
	if p.preview.Echoes >= d.quorum {
		c.echoRound = max(c.echoRound, p.preview.Round)
	}
	if p.preview.Advances {
		d.refill.otherAt = 0
	}
	c.unseen = members{}
	c.unseenMatters = false

	d.setPause()
	d.pacing.charge(d.window.added, d.time)
	d.launch(e)

	c.own = d.insert(e)
	c.ownEvent = e
	c.own.mine = true
	d.push(c.own)
	return true
}

// compose builds the next own event, without ID and signature.
func (d *Driver) compose(others []*vertex) *event.Event {
	c := &d.creator
	e := &event.Event{Creator: d.self, Seq: c.seq + 1, BirthRound: d.engine.Pending()}

	// One round less, so that older releases, which decide each round one event later, can read
	// the log.
	if d.engine.Alone() {
		e.BirthRound = max(e.BirthRound-1, d.engine.Ancient())
	}

	learned := int64(0) // when the newest parent arrived, or the payload was taken, by this node's clock
	if c.own != nil {
		e.Parents = append(e.Parents, c.ownEvent.AsParent())
		e.Time = c.ownEvent.Time + 1
		e.BirthRound = max(e.BirthRound, c.ownEvent.BirthRound)
	}
	for _, o := range others {
		e.Parents = append(e.Parents, o.event.AsParent())
		learned = max(learned, o.learned)
		e.BirthRound = max(e.BirthRound, o.event.BirthRound)
	}

	if d.cfg.Coin != nil {
		e.Coin = d.cfg.Coin()
	}
	d.mark(e)

	if d.hasPayload() {
		e.Payload = d.cfg.Source.Fill(nil, Incarnation(d.cfg.Epoch, c.first), d.payloadLimit())
		learned = max(learned, d.filledAt())
	}

	if d.cfg.Ahead != nil {
		learned += d.cfg.Ahead()
	}
	e.Time = max(e.Time, learned)
	return e
}

// filledAt returns the time at which Source.Fill has just returned.
func (d *Driver) filledAt() int64 {
	if d.cfg.Filled == nil {
		return d.wall
	}
	return d.cfg.Filled()
}

// seal computes an own event's ID and signs it.
func (d *Driver) seal(e *event.Event) error {
	if err := e.Seal(d.cfg.Domain); err != nil {
		return err
	}
	if d.cfg.Sign == nil {
		return nil
	}
	return d.cfg.Sign(e)
}

// createDue returns the earliest time at which an own event may be due, in the driver's own time.
func (d *Driver) createDue() int64 {
	c := &d.creator
	work := d.window.unorderedEvents > 0
	next := d.nextCreator()

	switch {
	case len(d.ready.Stale) > 0:
		return d.time
	case !d.mayCreate():
		return never
	case next != nil:
		return d.roundRobinDue(next)
	case work && c.changed: // an event for reason (a) or (b) may have been delayed by earliestCreation
		return max(d.earliestCreation(), c.lingerTill)
	case d.capped():
		return never
	case d.wantsEvent(), work && c.unseen != members{} && len(d.otherParents()) > 0:
		return max(c.last+d.spacing(), d.earliestCreation(), c.lingerTill)
	}
	return never
}
