package driver

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A client with a full window sends its next messages, a "refill", as soon as the last ones are
// ordered. A round is decided one delay before the members open the next one. So the refill misses
// that by the client's own turnaround, and takes three rounds instead of two.
//
// A member whose clients behave like this makes an event as soon as their refill is complete, and
// marks it. When a marked event is ordered, all members wait for the next one of its creator before
// they open a round. The first transactions of a refill are not held back for the rest, since a bid
// would then lose races. Only the timing of events depends on any of this.

const (
	// refillMark is the bit of event.Event.Coin that says that the event completes a refill.
	refillMark = 1 << 1
	// patientMark is the bit that says that nobody waits for the event's transactions.
	patientMark = 1 << 2
	// usualTurnaround is how many ns a client nearby may need for a refill.
	usualTurnaround = 1e6
	// Events are marked from a refill.score of leastScore on. One refill in time proves nothing,
	// since steady traffic looks like one now and then.
	leastScore, maxScore = 3, 8
	// When refill.misses reaches maxMissed, the next restRefills refills are not marked.
	maxMissed, restRefills = 24, 128
)

// refill is the state needed for marking refills, and for waiting for them. Times are in the
// driver's own time.
type refill struct {
	expected members // the last round has ordered a marked event of these, and their next has not come
	otherAt  int64   // when a peer first sent pressing transactions since the last own witness; 0: none

	// The present refill of this node's clients.
	missing int   // transactions that were ordered, less those that have entered events since
	till    int64 // until when they are expected
	arrived bool  // all of them came in time

	// Whether marks pay.
	score  int // rises with a refill in time; falls with a late one, and with unexpected transactions
	misses int // rises by 2 for each round that an awaited refill misses; falls by 1 if it misses none
	rest   int // how many more refills are not marked
}

// prompt reports whether this node's clients have lately sent their refills in time.
func (r *refill) prompt() bool { return r.score >= leastScore }

// complete reports whether the next own event completes a refill, and gets the mark.
func (r *refill) complete() bool { return r.arrived && r.missing > 0 && r.prompt() }

func (r *refill) lowerScore() { r.score = max(r.score-1, 0) }

func isMarked(e *event.Event) bool { return e.Coin&refillMark != 0 }

// awaitsAfter reports whether the refills that answer a round are awaited. Only every second round
// waits. Clients that are out of step take three rounds once, and then share the others' wait.
func awaitsAfter(round uint64) bool { return round%2 == 0 }

// usesMarks reports whether the rules of this file apply.
func (d *Driver) usesMarks() bool {
	return len(d.peers) > 1 && !d.reader() && d.cfg.Refills != nil && d.cfg.Refills()
}

// hasPressingPayload reports whether somebody waits for the transactions of the next own event.
func (d *Driver) hasPressingPayload() bool {
	return d.hasPayload() && (d.cfg.Patient == nil || !d.cfg.Patient())
}

// refillWait returns for how many ns a refill is awaited. That stays below the two delays that the
// wait can save.
func (d *Driver) refillWait() int64 {
	delay := d.creator.median
	return min(max(delay/2, usualTurnaround), delay*3/2, d.policy.MaxInterval)
}

// expectRefills notes whose clients a decided round answers.
func (d *Driver) expectRefills(round consensus.Round) {
	if !d.usesMarks() {
		return
	}

	r := &d.refill
	if r.expected.has(d.self) && awaitsAfter(round.Number-1) {
		r.countMisses(1)
	}
	r.expected = members{}

	answered := 0
	for i := range round.Events {
		e := round.Events[i].Event
		if isMarked(e) {
			r.expected.add(e.Creator)
		}
		if e.Creator != d.self {
			continue
		}

		answered += e.Transactions()
		if isMarked(e) && awaitsAfter(e.BirthRound-1) {
			r.countMisses(int(round.Number-e.BirthRound) - 1)
		}
	}

	if answered > 0 {
		r.expect(answered, d.time+d.refillWait())
	}

	// Where events are slowed down for a distant peer, a round has no two delays to save.
	if d.creator.minAverage > d.creator.median/2 {
		r.score = 0
	}
}

// expect begins the next refill of this node's clients.
func (r *refill) expect(transactions int, till int64) {
	if !r.arrived {
		r.lowerScore()
	}
	if r.rest > 0 {
		r.rest--
		r.score = 0
	}

	r.missing = transactions
	r.till = till
	r.arrived = false
}

// countMisses notes how many rounds an awaited refill of this node has missed. If that happens
// often, for instance because the node is far from the others, their waits only cost time.
func (r *refill) countMisses(rounds int) {
	if rounds > 0 {
		r.misses += 2 * rounds
	} else {
		r.misses = max(r.misses-1, 0)
	}

	if r.misses >= maxMissed {
		r.misses = 0
		r.rest = restRefills
	}
}

// checkRefill notes whether the rest of the expected refill waits in the Source.
func (d *Driver) checkRefill() {
	r := &d.refill
	expected := r.missing > 0 && !r.arrived && d.time < r.till
	if expected && d.cfg.Count() >= r.missing {
		r.arrived = true
		r.score = min(r.score+1, maxScore)
	}
}

// noteSubmitted lowers the score if a transaction comes while no refill is expected.
func (d *Driver) noteSubmitted() {
	if d.time >= d.refill.till {
		d.refill.lowerScore()
	}
}

// mark sets or clears the marks of a new own event, before it gets its payload.
func (d *Driver) mark(e *event.Event) {
	if !d.usesMarks() {
		return
	}

	e.Coin &^= refillMark | patientMark
	if d.hasPayload() && !d.hasPressingPayload() {
		e.Coin |= patientMark
	}
	if d.refill.complete() {
		e.Coin |= refillMark
		d.refill.missing = 0
	}
}

// noteRefill notes what a new event of any member adds to its refill.
func (d *Driver) noteRefill(e *event.Event) {
	r := &d.refill
	expected := r.expected.has(e.Creator) && e.BirthRound == d.engine.Pending()
	if expected && isMarked(e) {
		r.expected.remove(e.Creator)
	}

	switch {
	case e.Creator == d.self:
		r.missing -= e.Transactions()
	case !expected && len(e.Payload) > 0 && e.Coin&patientMark == 0:
		r.otherAt = cmp.Or(r.otherAt, d.time)
	}
}

// awaitRefills returns until when an event that could open a round since openAt waits for refills.
//
// It does not wait at the cost of pressing transactions. A later bid could overtake them meanwhile,
// and a liar can cause the wait. Nor does it if it completes a refill, or two members could wait
// for each other.
func (d *Driver) awaitRefills(openAt int64) int64 {
	r := &d.refill
	if r.expected == (members{}) || !awaitsAfter(d.engine.Pending()-1) || r.complete() {
		return openAt
	}

	expectsOwn := r.prompt() && r.missing > 0 && d.time < r.till
	switch {
	case openAt > d.decidedAt+4*d.creator.median: // the refills are long overdue
		return openAt
	case !expectsOwn && d.hasPressingPayload():
		return openAt
	case r.otherAt == 0:
		return openAt + d.refillWait()
	case r.otherAt > openAt: // without the wait, the next event would not come sooner
		return openAt + min(d.refillWait(), d.spacing())
	}
	return openAt
}
