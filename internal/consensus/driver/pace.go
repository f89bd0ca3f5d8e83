package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
)

// The interval between own events depends on the delays to the peers. A delay is measured when a
// peer echoes an event of this node (an own event), that is, creates a descendant of it.
const (
	// firstDelay is the one-way delay, in ns, that is assumed before the first measurement.
	firstDelay = 10e6
	// maxDelay bounds a single measurement, in ns, because a peer that had no reason to create an
	// event seems slow.
	maxDelay = 1e9
	// madeKept is the number of latest own events whose creation time is kept. The delay to a peer
	// that lags by more events cannot be measured.
	madeKept = 2048
)

// measure updates the estimated delay to a peer that has just echoed the own event with this
// sequence number for the first time. The delay is half the time since that event was created.
// But if the cluster was idle in between, the peer may have had no reason to create an event
// until it received the next own event. The delay may then be as short as half the time since
// that next event.
func (d *Driver) measure(peer int, own uint64) {
	p, c := &d.peers[peer], &d.creator
	timeKnown := own >= c.first && own <= c.seq && c.seq-own < madeKept
	if own <= p.measured || !timeKnown {
		return
	}
	p.measured = own

	made := c.made[own%madeKept]
	next := d.time
	if own < c.seq {
		next = c.made[(own+1)%madeKept]
	}
	most := (d.time - made) / 2
	least := most
	if made < d.idleAt {
		least = (d.time - next) / 2
	}

	// The estimate falls at once, but rises slowly.
	switch {
	case most < p.delay:
		p.delay = most
	case least > p.delay:
		p.delay += (min(least, maxDelay) - p.delay) / 16
	}
	d.setIntervals()
}

// The minimum average interval between own events is the delay to the slowest connected peer,
// divided by slowPeerDivisor.
//
// An event's birth round is the round that its creator was deciding. For that peer's events, it is
// the round that the others were deciding one delay earlier, and the event reaches them another
// delay later. If they had decided consensus.Config.RoundsKept rounds by then, the event could
// never be ordered. A round takes two events of each member, so they decide at most slowPeerDivisor
// rounds in that time.
const slowPeerDivisor = 12

// setIntervals computes the intervals between own events from the delays to the connected peers;
// see Policy.
func (d *Driver) setIntervals() {
	delays := make([]int64, 0, usualMembers)
	median, longest := int64(0), int64(0)
	for i := range d.peers {
		p := &d.peers[i]
		if !p.connected {
			continue
		}
		delays = append(delays, p.delay)
		if !p.late.far(d.time) { // the events of a peer that catches up go stale anyway
			longest = max(longest, p.delay)
		}
	}
	if len(delays) > 0 {
		slices.Sort(delays)
		median = delays[len(delays)/2]
	}

	d.creator.median = median
	d.creator.interval = min(max(median*45/100, d.policy.MinInterval), d.policy.MaxInterval)
	d.creator.minAverage = min(longest/slowPeerDivisor, d.policy.MaxAverageInterval)
}

// earliestCreation returns the earliest time for the next own event of any kind: two consecutive
// intervals must add up to at least twice the minimum average interval. If many events have not
// led to a decided round, the interval grows, so that the graph stays small until rounds are
// decided again.
func (d *Driver) earliestCreation() int64 {
	c := &d.creator
	at := c.made[(c.seq-1)%madeKept] + 2*c.minAverage
	if c.undecided > maxUndecided {
		undecidedFor := c.last - max(d.decidedAt, d.idleAt)
		at = max(at, c.last+min(undecidedFor/16, maxSlowInterval))
	}
	return max(at, d.pacing.end(d.window.added))
}

const (
	// maxUndecided is how many own events may follow a decided round before the interval grows.
	maxUndecided = 32
	// maxSlowInterval is the limit, in ns, up to which that interval grows.
	maxSlowInterval = 100e6
)

// linger reports whether an event that would open a round should wait briefly for witnesses
// (members' first events) of the previous round that are about to arrive. The event will vote on
// each of these, and an election takes longer if only some voters see the witness.
//
// If the pending election already takes long, the event waits for the witnesses of all members, so
// that all voters count the votes of the same witnesses (their electors). Otherwise each voter
// would count the quorum nearest to it, and the votes of distant locations could disagree for ever.
// Only members that took part in the latest rounds are waited for.
//
// The event also waits for the clients that the last round has answered; see refill.go.
func (d *Driver) linger(p consensus.Preview) bool {
	c := &d.creator
	if !p.Advances || p.Round <= 1 {
		return false
	}

	if c.opening != p.Round {
		c.opening, c.openAt = p.Round, d.time
	}

	active := d.activeMembers()
	longElection := p.Round > int64(d.engine.Pending())+2
	c.lingerTill = c.openAt
	if p.Near < active || longElection && p.Electors < active {
		c.lingerTill += min(c.median/2, d.policy.MaxInterval)
	}
	c.lingerTill = max(c.lingerTill, d.awaitRefills(c.openAt))
	return d.time < c.lingerTill
}

// activeMembers counts the members, this node included, that took part in the latest rounds.
func (d *Driver) activeMembers() int {
	n := 1
	for p, round := range d.ahead {
		tookPart := round > 0 && round+2 >= d.engine.Pending()
		if p != d.self && d.peers[p].connected && tookPart {
			n++
		}
	}
	return n
}

// spacing returns the minimum interval, in ns, before an event that is not urgent (reason (c) or
// (d) in docs/internals/consensus.md). It saves events while others are made anyway. So there is none
// once all transactions are ordered, as they are after each event of a single node. Nor is there
// one before an event that completes a refill, since the others may be waiting for it.
func (d *Driver) spacing() int64 {
	c := &d.creator
	if d.refill.complete() {
		return 0
	}

	// After an own fork, own transactions may be unordered without being counted; see window.confirm.
	uncounted := c.own != nil && !c.own.confirmed && !c.own.done
	if d.window.unorderedEvents == 0 && !uncounted && c.err == nil {
		return 0
	}

	interval := c.interval
	switch {
	case c.err != nil:
		// Signing is tried again.
	case d.hasPayload():
		// A busy member's transactions would be overtaken by later ones of members that send
		// at once.
		interval /= 2
	case !c.unseenMatters:
		// There are neither transactions nor witnesses to pass on, and an urgent event usually
		// comes first.
		interval += interval / 3
	}
	return max(c.minAverage, interval, c.pace)
}
