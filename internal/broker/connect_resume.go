package broker

import (
	"maps"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// The deliveries that wait in a resumed session are read from the state machine one window at a
// time. A placeholder in the client's queue stands for the unread ones. New messages are queued
// behind it, so everything stays in order, also jobs and messages at QoS 0.

// The sizes of the windows, in deliveries. The first one is written together with CONNACK.
const (
	firstWindow = writeBatch
	laterWindow = 1024
)

// resumption is what earlier connections of a persistent session have left unfinished.
type resumption struct {
	catchUp

	client     *client
	offered    uint64            // see effect.Session
	unreleased replica.PacketIDs // the client's publishes that wait for PUBREL; owned by the reader
	checksums  replica.Checksums // their checksums
	restored   map[uint16]bool   // those that come from a backup
	pubrecs    map[uint16]pubrec // their answers, if the client wants positions or a job was dropped
	ended      *endedClaims      // nil if the session had no claims
	resent     *resentMessage    // nil if no message is sent again

	// These fields are guarded by outbox.mu.
	unread         int      // how many deliveries are not queued yet
	historyFilters []string // see replica.Resumption; less those that the client has unsubscribed from

	// The apply goroutine owns these fields.
	next, end uint64                // the unread deliveries have numbers from next to end-1
	paused    []effect.PausedReplay // those that have no placeholder in the queue yet
}

// resume prepares a client for its persistent session, if it has one, and returns its
// initial queue.
func (d *dispatcher) resume(c *client, stored *effect.Session) []session.Entry[outgoing] {
	if stored == nil || !stored.Present {
		return nil
	}

	// The state machine may already have applied later transactions of this batch. None of them
	// comes from this connection, but one may have ended it.
	state := d.machine.Resumption(c.id)
	c.checkDeliveries.Store(true)
	if state.Senders {
		c.wantsSenders.Store(true)
	}
	if c.ctx.Err() == nil { // the subscriptions of a client that has left would stay for ever
		d.continueWatches(c, state.Notices)
	}

	ended := newEndedClaims(c, state.Notices)
	if stored.Waiting == 0 && len(stored.Paused) == 0 && state.Unreleased == nil && ended == nil {
		return nil
	}

	r := &resumption{
		client:         c,
		unreleased:     state.Unreleased,
		checksums:      state.Checksums,
		restored:       maps.Clone(d.restored.bySession[stored.CreatedAt]),
		ended:          ended,
		unread:         stored.Waiting,
		historyFilters: state.HistoryFilters,
		end:            stored.Next,
		offered:        stored.Offered,
		paused:         stored.Paused,
	}
	if (c.ownPositions || d.pubrecs.drops > 0) && state.Unreleased != nil {
		r.pubrecs = d.pubrecs.find(stored.CreatedAt, state.Unreleased)
	}
	r.lastAck = d.now
	if stored.Waiting == 0 {
		r.doneAt = stored.CreatedAt // any index before this connection
	}
	c.resumed = r

	w, current := r.window(firstWindow)
	r.noteResent(w)
	if !current || needsCheck(w) || c.hasToGiveBack(w) {
		return []session.Entry[outgoing]{r.mark()}
	}
	r.unread -= len(w.Deliveries)
	return r.advance(w)
}

// window returns the next unread deliveries, or false if the state machine has ended
// the connection.
func (r *resumption) window(count int) (replica.Window, bool) {
	c := r.client
	return c.broker.machine.Window(c.routes.name, r.next, r.end, count)
}

// mark returns the placeholder for the unread deliveries.
func (r *resumption) mark() session.Entry[outgoing] {
	e := (&replay{resumes: true}).mark()
	e.Free = true
	return e
}

// reached runs on the apply goroutine when the writer has reached the placeholder.
func (r *resumption) reached() {
	// No later message may overtake the unread ones, even if these can no longer be read.
	r.client.outbox.pause()

	switch w, current := r.window(laterWindow); {
	case needsCheck(w):
		r.client.outbox.startHelper(func() { r.check(w) })
	case current:
		r.queue(w)
	}
}

// queue puts a window at the front of the client's queue.
func (r *resumption) queue(w replica.Window) {
	entries := r.advance(w)
	r.client.outbox.prependUnread(entries, len(w.Deliveries), r.next >= r.end)
}

// advance moves past a window and returns its queue entries. They end with the placeholder if more
// deliveries are unread.
func (r *resumption) advance(w replica.Window) []session.Entry[outgoing] {
	c := r.client
	now := c.broker.elapsed()
	entries := make([]session.Entry[outgoing], 0, len(w.Deliveries)+1)

	for _, u := range w.Deliveries {
		entries = r.appendPaused(entries, u.Number)

		e := c.broker.deliveryEntry(c, u.Delivery, now)
		e.Free = true
		e.Again = u.Number < r.offered
		e.Received = u.Received
		e.Withheld = u.Unchecked // the check has failed
		if !e.Withheld && !c.shouldQueue(&e, u.Position.Index) {
			continue
		}

		// A client that may hold the packet identifier needs a PUBREL, or it would take a later
		// message for a duplicate.
		if e.Withheld && e.Again && e.QoS == 2 {
			e.Withheld = false
			e.Received = true
		}

		traceQueued(&e)
		entries = append(entries, e)
	}

	// The retained messages of these replays get numbers below w.Next, so no window repeats them.
	entries = r.appendPaused(entries, w.Next)
	r.next = w.Next
	if r.next < r.end {
		entries = append(entries, r.mark())
	}
	return entries
}

// appendPaused appends the placeholders of the paused replays that precede a delivery number.
func (r *resumption) appendPaused(entries []session.Entry[outgoing], number uint64) []session.Entry[outgoing] {
	for len(r.paused) > 0 && r.paused[0].Number <= number {
		entries = append(entries, pausedMark(r.paused[0].Index))
		r.paused = r.paused[1:]
	}
	return entries
}
