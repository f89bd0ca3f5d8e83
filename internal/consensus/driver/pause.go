package driver

import "github.com/foxmq/foxmq/internal/consensus/event"

// Members make rounds as fast as a quorum can, although any load could be ordered with fewer and larger
// events. A peer with a thin link or a slow processor would drown in these rounds. So this node pauses
// between its events while a peer is late, by at most Policy.MaxAverageInterval. A peer that says
// nothing causes no pause.
const (
	// usualLateness is by how many ns any peer may be late, because a process waits for a processor.
	usualLateness = 20e6
	// queuedEvents is how many own events may queue up for a late peer.
	queuedEvents = 6
	// latenessSpan is over about how many ns lateness is averaged.
	latenessSpan = 300e6
	// farLateness is the lateness, in ns, from which a peer counts as catching up.
	farLateness = 2e9
	// overheadShare: events without their payload may take 1/overheadShare of the capacity that the
	// payload leaves to a peer that catches up.
	overheadShare = 4
	// pauseKept is for how many ns a measurement of lateness is valid. It is longer than Policy.IdleTips.
	pauseKept = 3e9
	// unpausedEvents may be made without a pause after a quiet time. They suffice to order a message.
	unpausedEvents = 6
	// worthwhilePayload is how many bytes of payload make one event of each member negligible, so that
	// it needs no pause.
	worthwhilePayload = 32 << 10
	// payloadSpan is over how many ns the rate of payload is measured.
	payloadSpan = 4e9
)

// lateness describes how well a peer keeps up with own events.
type lateness struct {
	average  int64  // ns beyond the round trip
	far      bool   // the peer is catching up
	at       int64  // when this was last measured, in the driver's own time
	missed   uint64 // own events up to this one were made before the peer connected
	capacity int64  // bytes per second that the peer says it can receive
}

// current returns by how many ns the peer is late, at most farLateness.
func (l *lateness) current() int64 {
	if l.far {
		return farLateness
	}
	return l.average
}

// confirm records that a peer has the own events up to this sequence number, and no later one.
func (d *Driver) confirm(peer int, own uint64) {
	d.measureLateness(peer, own)
	d.confirmFlights(peer, own)
}

// confirmTips records what a peer's tips say about own events. A peer that is behind makes no events,
// so only its tips show how far it is.
func (d *Driver) confirmTips(peer int, m *event.Message) {
	p := &d.peers[peer]
	p.late.capacity = int64(m.Capacity)
	p.noPush = m.NoPush

	own := uint64(0)
	for _, t := range m.Tips {
		if t.Creator == d.self {
			own = max(own, t.Seq)
		}
	}
	d.confirm(peer, own)
}

// measureLateness measures the age of the first own event that the peer lacks.
func (d *Driver) measureLateness(peer int, own uint64) {
	l, c := &d.peers[peer].late, &d.creator
	late := int64(0)
	switch {
	case own >= c.seq:
	case own < l.missed, own+1 < c.first, c.seq-own > madeKept:
		late = farLateness
	default:
		late = max(0, d.time-c.made[(own+1)%madeKept]-d.roundTrip(peer))
	}

	// Measurements are weighted by time, since most arrive at the moments when the peer keeps up.
	l.far = late >= farLateness
	if !l.far {
		l.average += (late - l.average) * min(d.time-l.at, latenessSpan) / latenessSpan
	}
	l.at = d.time
	d.setPause()
}

// setPause sets the pause to the longest that a peer needs.
func (d *Driver) setPause() {
	d.payload.update(d.window.added, d.time, payloadSpan)

	longest := int64(0)
	for p := range d.peers {
		longest = max(longest, d.pauseFor(p))
	}
	d.creator.pause = longest
}

// pauseFor returns how many ns a peer needs between own events.
func (d *Driver) pauseFor(peer int) int64 {
	l := &d.peers[peer].late
	if !d.peers[peer].connected || d.time >= l.at+pauseKept {
		return 0
	}
	if !l.far {
		return min(max(0, l.average-usualLateness)/queuedEvents, d.policy.MaxAverageInterval)
	}

	spare := l.capacity - d.payload.rate
	if spare <= 0 { // no pause would let it catch up
		return 0
	}
	overhead := int64((len(d.peers) - 1) * (eventOverhead + parentSize*len(d.peers)))
	return min(overheadShare*overhead*1e9/spare, d.policy.MaxAverageInterval)
}

// pauseEnd returns when the pause allows the next own event, in the driver's own time.
func (d *Driver) pauseEnd() int64 {
	c := &d.creator
	owed := c.paused - (unpausedEvents-1)*worthwhilePayload - int64(d.window.added-c.pausedFrom)
	return c.pausedAt + c.pause*min(max(0, owed), worthwhilePayload)/worthwhilePayload
}

// chargePause counts a new own event. The debt is kept in bytes: each event costs worthwhilePayload,
// which is paid by that much payload of any member, or by one pause.
func (d *Driver) chargePause() {
	c := &d.creator
	paid := c.paused
	if waited := d.time - c.pausedAt; waited < unpausedEvents*c.pause {
		paid = waited*worthwhilePayload/c.pause + int64(d.window.added-c.pausedFrom)
	}

	c.paused = max(0, c.paused-paid) + worthwhilePayload
	c.pausedAt, c.pausedFrom = d.time, d.window.added
}
