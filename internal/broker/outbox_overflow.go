package broker

import (
	"hash/maphash"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// When a message does not fit into a session, its connection is closed with 0x97, so that the client
// notices the gap. A client that returns to a full session would be closed before it can make room.
// So its 0x97 waits until it has acknowledged the messages that it found there.

const (
	// ackPatience is how long a client may acknowledge nothing before it counts as stuck.
	ackPatience = 30 * time.Second

	// For gapInterval after such a late 0x97, a client gets no other. Its session may fill up while
	// it reconnects, and then each 0x97 would cause the next gap.
	gapInterval = 10 * time.Minute
	// maxGapNotes limits how many of those clients a node remembers.
	maxGapNotes = 1 << 16
)

// catchUp is a resumed connection's progress through the messages that it found.
type catchUp struct {
	lastAck int64 // when one of them was last acknowledged, or the client connected; guarded by outbox.mu
	owesGap bool  // a 0x97 is postponed; the apply goroutine writes it, with outbox.mu held

	// doneAt is an index by which all of them were acknowledged, or 0. The apply goroutine owns it.
	doneAt uint64
}

// overflow handles a message that the state machine has dropped for the client at the index.
func (d *dispatcher) overflow(c *client, index uint64) {
	r := c.resumed
	catchesUp := r != nil && (r.doneAt == 0 || index <= r.doneAt)
	needsReader := c.gapless.Load() && !c.routes.readsHistory // the next connection reads the history
	if !catchesUp || needsReader {
		c.closeSlow(cause.SessionFull)
		return
	}
	if !c.routes.readsHistory && c.backlogIn(d.machine).Exists { // there is no gap to tell of
		c.startHistoryReader()
		return
	}
	if r.doneAt != 0 {
		d.tellGap(c)
		return
	}

	c.outbox.postponeGap()
}

// closeIfSilent sends the postponed 0x97 if the client stops catching up.
func (r *resumption) closeIfSilent() {
	c := r.client
	for pace.Sleep(c.ctx, time.Second) {
		// Without a quorum no acknowledgement is ordered, and the client could not come back.
		stalled := c.broker.config.State.Stalled()
		owed, silent := c.outbox.checkCatchUp(stalled)
		if !owed {
			return
		}
		if silent {
			c.closeSlowWith(cause.SessionFull, "it has acknowledged none of its backlog for "+ackPatience.String())
		}
	}
}

// acknowledged is called when the completion of deliveries, with ascending numbers, has been ordered.
// The receiver may be nil.
func (r *resumption) acknowledged(d *dispatcher, numbers []uint64) {
	if r == nil || r.doneAt != 0 || len(numbers) == 0 || numbers[0] >= r.end {
		return
	}

	r.client.outbox.noteCatchUp(d.now)
	r.noteIfDone(d)
}

// noteIfDone ends the catching up if nothing that earlier connections have left is unfinished.
func (r *resumption) noteIfDone(d *dispatcher) {
	if r == nil || r.doneAt != 0 {
		return
	}

	c := r.client
	left, current := d.machine.Window(c.routes.name, 0, r.end, 1)
	if !current || len(left.Deliveries) > 0 {
		return
	}

	r.doneAt = d.machine.Index()
	if r.owesGap {
		c.outbox.settleGap()
		d.tellGap(c)
	}
}

// tellGap closes the connection of a client that has lost messages while it caught up, unless that
// was done recently. The history and snapshots promise that every gap ends the connection.
func (d *dispatcher) tellGap(c *client) {
	first := d.gapNotes.add(c.id, d.now)
	if first || c.gapless.Load() || c.routes.hadSnapshot {
		c.closeSlow(cause.SessionFull)
	}
}

// postponeGap records that a resumed client is owed a 0x97, and starts to watch its progress.
func (o *outbox) postponeGap() {
	c, r := o.client, o.client.resumed
	o.crowded.Store(true)
	o.whileConnected(func() {
		o.reportDue()
		if !r.owesGap {
			r.owesGap = true
			c.goHelper(r.closeIfSilent)
		}
	})
}

// checkCatchUp reports whether a 0x97 is still owed, and whether the client has stopped catching up.
// A stall of the cluster does not count against it.
func (o *outbox) checkCatchUp(stalled bool) (owed, silent bool) {
	r := o.client.resumed
	now := o.client.broker.elapsed()

	o.whileConnected(func() {
		if stalled {
			r.lastAck = now
		}
		owed = r.owesGap
		silent = time.Duration(now-r.lastAck) >= ackPatience
	})
	return owed, silent
}

// noteCatchUp records that a resumed client has acknowledged a message that it found.
func (o *outbox) noteCatchUp(now int64) {
	o.whileConnected(func() { o.client.resumed.lastAck = now })
}

// settleGap records that no 0x97 is owed any more.
func (o *outbox) settleGap() {
	o.whileConnected(func() { o.client.resumed.owesGap = false })
}

// gapNotes remembers when clients were told of a gap. It keeps hashes, since an ID may be long.
type gapNotes struct {
	seed  maphash.Seed
	times map[uint64]int64
}

// add notes a client, or returns false if it was noted within gapInterval.
func (n *gapNotes) add(id string, now int64) bool {
	if n.times == nil || len(n.times) >= maxGapNotes {
		n.seed = maphash.MakeSeed()
		n.times = map[uint64]int64{}
	}

	key := maphash.String(n.seed, id)
	if last, known := n.times[key]; known && time.Duration(now-last) < gapInterval {
		return false
	}
	n.times[key] = now
	return true
}
