package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// arrival is an event that can be inserted now, and the peer that sent it.
type arrival struct {
	event *event.Event
	from  int
}

func (d *Driver) receiveEvents(from int, m *event.Message) {
	before := d.changes
	d.detectLostEvents(m.Events)
	mayGoOn := d.recordAnswered(from, m)

	for _, e := range m.Events {
		d.receiveEvent(from, e)
	}

	if d.changes > before && mayGoOn {
		d.requestRest(from)
	}
	d.fillInOutlines()
}

// receiveEvent inserts an event, queues it until it can be inserted, or drops it.
func (d *Driver) receiveEvent(from int, e *event.Event) {
	if e.Creator >= len(d.peers) {
		d.dropped++
		return
	}

	d.ahead[e.Creator] = max(d.ahead[e.Creator], e.BirthRound)
	d.peers[from].reached = max(d.peers[from].reached, e.BirthRound)
	if e.Creator == from {
		d.peers[from].latest = e.AsParent()
	}
	d.notePassed(from, e.Creator, e.Seq)

	id := e.ID()
	switch v := d.window.byID[id]; {
	case v != nil:
		d.window.mark(v, from)
		d.dropResigned(e)
	case d.waiting.byID[id] != nil:
		d.dropResigned(e)
	case e.BirthRound < d.window.ancient:
		d.echoLate(e)
		d.expire(id)
	default:
		d.enqueue(arrival{e, from})
	}

	d.insertArrivals()
}

// dropResigned counts a repeated event as dropped unless it has the signature that the node holds,
// since each new one had to be verified.
func (d *Driver) dropResigned(e *event.Event) {
	v, w := d.window.byID[e.ID()], d.waiting.byID[e.ID()]
	sameAsInserted := v != nil && v.event.Signature == e.Signature
	sameAsWaiting := w != nil && w.event.Signature == e.Signature
	if !sameAsInserted && !sameAsWaiting {
		d.dropped++
	}
}

// enqueue takes an event that is neither inserted already nor ancient (too old to be ordered). It
// adds the event to d.arrivals if it can be inserted now, and otherwise to d.waiting.
func (d *Driver) enqueue(a arrival) {
	missing := d.missing(a.event)
	if len(missing) == 0 && a.event.BirthRound <= d.engine.Pending() {
		d.arrivals = append(d.arrivals, a)
		return
	}

	dropped := d.waiting.add(a.event, a.from, missing)
	for _, e := range dropped {
		d.recordDropped(e)
	}
	if d.waiting.byID[a.event.ID()] != nil {
		d.wantParents(a.event, a.from)
	}
}

// recordDropped records that a waiting event was dropped. If it is the parent of a waiting event,
// it is requested again, first from the peer that sent the child.
func (d *Driver) recordDropped(e *event.Event) {
	d.dropped++
	if children := d.waiting.children[e.ID()]; len(children) > 0 {
		d.want(tipOf(e), children[0].from, false)
	}
}

// missing returns the parents that e has to wait for, each once.
func (d *Driver) missing(e *event.Event) []event.ID {
	var ids []event.ID
	for i := range e.Parents {
		p := &e.Parents[i]
		if d.blocks(p) && !slices.Contains(ids, p.ID) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// blocks reports whether a child has to wait for this parent, which is the case if the parent is
// neither inserted nor known to be ancient.
func (d *Driver) blocks(p *event.Parent) bool {
	return p.BirthRound >= d.window.ancient && d.window.byID[p.ID] == nil && !d.expired.has(p.ID)
}

// lacks reports whether e has to wait for the parent with this ID.
func (d *Driver) lacks(e *event.Event, id event.ID) bool {
	return slices.ContainsFunc(e.Parents, func(p event.Parent) bool { return p.ID == id && d.blocks(&p) })
}

// insertArrivals inserts the arrivals, then the events that waited for them, until no more can
// be inserted.
func (d *Driver) insertArrivals() {
	for {
		for len(d.arrivals) > 0 {
			a := d.arrivals[0]
			d.arrivals = d.arrivals[1:]
			switch {
			case a.event.BirthRound < d.window.ancient: // a round was decided since it arrived
				d.expire(a.event.ID())
			case d.refuses(a):
				d.recordDropped(a.event)
			default:
				d.accept(a)
				d.release(a.event.ID())
			}
		}

		if !d.sweep {
			d.arrivals = nil
			return
		}
		d.sweep = false
		d.sweepWaiting()
	}
}

// release moves the events for which id was the last missing parent to the arrivals.
func (d *Driver) release(id event.ID) {
	// The list is cloned because releasing an event removes it from the list.
	for _, c := range slices.Clone(d.waiting.children[id]) {
		d.releaseIfReady(c)
	}
}

func (d *Driver) releaseIfReady(w *waiter) {
	if w.event.BirthRound <= d.engine.Pending() && len(d.missing(w.event)) == 0 {
		d.waiting.remove(w)
		d.arrivals = append(d.arrivals, arrival{w.event, w.from})
	}
}

// sweepWaiting checks all waiting events again after a round was decided. Some are ancient now,
// some no longer belong to a future round, and some have a missing parent that is ancient now.
func (d *Driver) sweepWaiting() {
	for _, w := range d.waiting.all() {
		switch {
		case w.index < 0: // it was released earlier in this loop
		case w.event.BirthRound < d.window.ancient:
			d.waiting.remove(w)
			d.expire(w.event.ID())
		default:
			d.releaseIfReady(w)
		}
	}
}

// expire records that an event arrived too late to be inserted, so that it is not waited for or
// requested again.
func (d *Driver) expire(id event.ID) {
	d.expired.add(id)
	d.release(id)
}

// refuses reports whether an event is dropped because its creator exceeds Limits.CreatorEvents
// or Limits.Branches.
//
// Which branches of a fork arrive first differs from node to node, and each node has to insert
// those that other correct nodes build on. So the limits do not apply if this event has a waiting
// descendant from another creator that has not forked and is within its own limits. That condition
// keeps two faulty members from lifting each other's limits without end. Nor do the limits apply if
// waiting descendants come from more than f other creators, since one of those must be correct.
func (d *Driver) refuses(a arrival) bool {
	e := a.event
	tooMany := d.window.recent[e.Creator] >= d.limits.CreatorEvents
	tooForked := d.window.branches(e.Creator) >= d.limits.Branches && !d.window.extendsTip(e)
	if !tooMany && (!tooForked || d.vouched(a)) {
		return false
	}

	wanters := d.waiting.descendantCreators(e.ID(), e.Creator)
	for c := range d.peers {
		if wanters.has(c) && d.window.branches(c) <= 1 && d.window.recent[c] < d.limits.CreatorEvents {
			return false
		}
	}
	return wanters.count() <= d.faults
}

// vouched reports whether a branch of a fork that exceeds Limits.Branches is accepted because a
// member other than its creator has sent it ("vouches" for it). This applies only while ordering is
// stalled: that member may have needed this branch to decide a round, although none of its own
// events descends from it, and the two nodes would wait for each other. Each member can vouch for
// as many branches as a correct member may hold. A Reader does not wait for a stall, since it gets
// a branch before the events that descend from it.
func (d *Driver) vouched(a arrival) bool {
	if a.from == a.event.Creator {
		return false
	}
	hasRoom := d.window.vouched[a.from] < d.limits.Branches*len(d.peers)
	return hasRoom && (d.stalled() || d.reader())
}

// stalled reports whether no round was decided for a while although there are transactions to order
// or a member is in a later round.
func (d *Driver) stalled() bool {
	return d.time >= d.decidedAt+stallTimeout && (d.window.unorderedEvents > 0 || d.memberAhead())
}

// retryWhenStalled requests all missing events at once when ordering becomes stalled. They
// may have been received and refused several times, and would otherwise be requested at ever
// longer intervals.
func (d *Driver) retryWhenStalled() {
	if d.retriedFor != d.decidedAt && d.stalled() {
		d.retriedFor = d.decidedAt
		d.requestAllNow(d.self)
	}
}

// memberAhead reports whether a member that has not forked is ahead of this node.
func (d *Driver) memberAhead() bool {
	for c, round := range d.ahead {
		if round > d.engine.Pending() && d.window.branches(c) <= 1 {
			return true
		}
	}
	return false
}

// stallTimeout is the time, in ns, without a decided round after which a node reconsiders the
// events that it refused.
const stallTimeout = 1e9

// accept inserts an arrival and updates what is known about its creator and sender.
func (d *Driver) accept(a arrival) {
	startsBranch := !d.window.extendsTip(a.event)
	v := d.insert(a.event)

	branches := d.window.branches(a.event.Creator)
	if startsBranch && branches > 1 {
		d.peers[a.event.Creator].forks++
		if branches > d.limits.Branches {
			d.window.vouch(v, a.from)
		}
	}

	d.window.mark(v, a.from)
	d.noteTransit(a)
	if a.event.Creator == d.self {
		d.boot.eventSeenAt = d.time
		d.checkAuthor(v, a.from)
	}

	d.creator.unseen.add(a.event.Creator)
	d.creator.unseenMatters = d.creator.unseenMatters || len(a.event.Payload) > 0 || d.engine.Witness(a.event.ID())
	d.echo(a.event.Creator, v.own)
}

// insert adds an event that has all its parents to the driver's graph (the window), the log and
// the engine.
func (d *Driver) insert(e *event.Event) *vertex {
	v := d.admit(e)
	d.ready.Persist = append(d.ready.Persist, e)
	d.handleDecided(d.engine.Insert(e))
	return v
}

// admit adds an event to the window.
func (d *Driver) admit(e *event.Event) *vertex {
	next := d.nextCreator()
	idle := d.window.unorderedEvents == 0
	awaited := next != nil && next.event.Creator == e.Creator
	v := d.window.add(e, d.self)

	// In a busy round robin, only an event of the awaited member that is higher than ours restarts
	// the wait, so nobody can prolong it.
	if next == nil || idle || awaited && v.height > d.creator.own.height {
		d.roundRobin.begun = d.time
	}

	d.noteRefill(e)
	v.learned = d.wall
	v.since = d.time
	d.progressAt = d.time
	d.creator.changed = true
	d.changes++
	return v
}

// handleDecided passes the rounds that the engine has decided, and their snapshots, on to Ready.
func (d *Driver) handleDecided(rounds []consensus.Round) {
	for _, r := range rounds {
		s := r.Snapshot
		r.Snapshot = nil
		d.decided(r)

		copy(d.thresholds[:], d.thresholds[1:])
		d.thresholds[len(d.thresholds)-1] = r.Ancient
		if s != nil {
			d.ready.Snapshots = append(d.ready.Snapshots, d.complete(*s, r.Ancient))
		}
	}

	// This comes last, because complete needs the events that were not ancient in its round.
	d.window.expireAncient(d.engine.Ancient())
}

// decided updates the driver's state after a round was decided.
func (d *Driver) decided(r consensus.Round) {
	d.sweep = true
	d.decidedAt = d.time
	d.creator.undecided = 0
	d.expectRefills(r)
	d.ready.Ordered = append(d.ready.Ordered, r)

	for i := range r.Events {
		if v := d.window.byID[r.Events[i].Event.ID()]; v != nil {
			d.window.markDone(v)
		}
	}

	for _, e := range r.Stale {
		ofThisRun := e.Creator == d.self && d.boot.active && e.Seq >= d.creator.first
		if ofThisRun && e.Transactions() > 0 {
			d.ready.Stale = append(d.ready.Stale, e)
			d.uplink.wentStale(d.time)
		}
	}
}
