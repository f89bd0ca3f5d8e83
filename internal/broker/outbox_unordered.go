package broker

import (
	"slices"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// unorderedEntrySize is what an entry counts against MaxQueuedBytesTotal, in bytes, besides its parcel.
	unorderedEntrySize = 32
	// mostHeldUnordered is the size in bytes up to which a queue waits for a SUBACK.
	mostHeldUnordered = 1 << 20
)

// unorderedQueue is a client's second queue. It is written after the first and takes none of its
// room, and a drop never closes the connection.
type unorderedQueue struct {
	entries container.FIFO[unorderedEntry]
	bytes   int // of the entries' messages
	held    int // bytes of the entries, and of the parcels that they and the writer keep in memory

	leaving []*parcel // the parcels whose last entries the writer has taken
	alone   bool      // the writer has taken unordered messages only
	skipped bool      // the writer's last batch had no room for them
}

// unorderedEntry is a message in an unorderedQueue.
type unorderedEntry struct {
	parcel *parcel
	extras *entryExtras
	index  int32 // in parcel.messages
	owns   bool  // no other entry has these extras
	last   bool  // the last entry of one push, which releases the parcel
}

// ownExtras returns the entry's extras, for the caller to change.
func (e *unorderedEntry) ownExtras() *entryExtras {
	if !e.owns {
		e.extras = new(*e.extras)
		e.extras.ids = slices.Clip(e.extras.ids)
		e.owns = true
	}
	return e.extras
}

// merge adds the options of another subscription that matches the message.
func (e *unorderedEntry) merge(other *entryExtras) {
	if other != plainUnordered {
		own := e.ownExtras()
		own.ids = append(own.ids, other.ids...)
		own.sender = own.sender || other.sender
	}
}

// expand writes the entry in the form that the outbox checks and sends.
func (e *unorderedEntry) expand(full *session.Entry[outgoing]) {
	m := &e.parcel.messages[e.index]
	full.Message.message = &m.Message
	full.Message.extras = e.extras
	full.Message.applied = e.parcel.arrived
	full.Expires = m.expires
}

// size returns what the entry counts against the client's limit.
func (e *unorderedEntry) size() int {
	return messageSize(&e.parcel.messages[e.index].Message) + entryOverhead
}

// cost returns the entry's memory without its parcel.
func (e *unorderedEntry) cost() int {
	if e.owns {
		return unorderedEntrySize + entryOverhead + 4*len(e.extras.ids)
	}
	return unorderedEntrySize
}

// pushUnordered queues entries of one parcel and wakes the writer. It returns those that found no room.
// The client must have an unorderedClient.
func (o *outbox) pushUnordered(p *parcel, entries []unorderedEntry) (dropped []unorderedEntry) {
	c := o.client
	u := c.unordered.Load()
	q := &u.queue

	o.mu.Lock()
	defer o.mu.Unlock()

	o.awaitRoom(q, p, len(entries))

	// A resumed session gets messages just before it is admitted, which wait for its CONNACK.
	if o.phase == closing {
		for _, e := range entries {
			e.extras.trace.Mark(trace.Dropped, droppedAtEnd)
		}
		return nil
	}
	if !o.mayHold(q.held, p) {
		c.broker.counters.QueueTotalFull.Add(uint64(len(entries)))
		u.setFull(q.entries.Len() > 0)
		return entries
	}

	cost := 0
	dropped = entries[:0]
	for _, e := range entries {
		size := e.size()
		if q.entries.Len() >= c.initialLimits.MaxQueuedMessages || q.bytes+size > c.initialLimits.MaxQueuedBytes {
			dropped = append(dropped, e)
			continue
		}
		q.entries.Push(e)
		q.bytes += size
		cost += e.cost()
		e.extras.trace.Mark(trace.Queued, "QoS 0")
	}
	if len(dropped) > 0 {
		u.setFull(q.entries.Len() > 0)
	}
	if len(dropped) == len(entries) {
		return dropped
	}

	q.entries.At(q.entries.Len() - 1).last = true
	q.held += cost + p.size
	p.holders.Add(1)
	c.broker.queued.addUnordered(cost)
	c.broker.unordered.counters.delivered.Add(uint64(len(entries) - len(dropped)))
	o.wakeWriter()
	return dropped
}

// hasUnordered reports whether an unordered message may be sent now. The caller holds mu.
func (o *outbox) hasUnordered() bool {
	u := o.client.unordered.Load()
	if u == nil || o.phase != connected || u.queue.entries.Len() == 0 {
		return false
	}
	return !o.session.Held() || u.queue.held > mostHeldUnordered
}

// gatherUnordered fills the rest of the writer's batch with unordered messages. It takes few bytes,
// since the next ordered message waits for them. The caller holds mu.
func (o *outbox) gatherUnordered(out *output) {
	u := o.client.unordered.Load()
	if u == nil {
		return
	}

	q := &u.queue
	o.releaseWritten(q)
	q.alone = false
	q.skipped = len(out.batch) == writeBatch
	if out.replay != nil || !o.hasUnordered() { // retained values are older, and so go first
		return
	}
	q.alone = len(out.batch) == 0

	size, cost := 0, 0
	for q.entries.Len() > 0 && len(out.batch) < writeBatch && size < writeBuffer {
		e := q.entries.First()
		out.batch = append(out.batch, session.Sending[outgoing]{})
		sending := &out.batch[len(out.batch)-1]
		e.expand(&sending.Entry)
		sending.Expired = sending.Expires != 0 && sending.Expires <= out.now
		if e.extras.trace != nil {
			o.traceSending(sending)
		}

		size += e.size()
		cost += e.cost()
		if e.last {
			q.leaving = append(q.leaving, e.parcel)
		}
		q.entries.Pop()
	}
	if q.entries.Len() == 0 {
		u.setFull(false)
	}

	q.bytes -= size
	q.held -= cost
	o.client.broker.queued.addUnordered(-cost)
}

// releaseWritten releases the parcels of the writer's last batch. The caller holds mu.
func (o *outbox) releaseWritten(q *unorderedQueue) {
	for _, p := range q.leaving {
		q.held -= p.size
		o.client.broker.releaseParcel(p)
	}
	clear(q.leaving)
	q.leaving = q.leaving[:0]
}

// writesOrdered reports whether the writer runs, and not just for unordered messages. The caller
// holds mu.
func (o *outbox) writesOrdered() bool {
	u := o.client.unordered.Load()
	return o.writing && (u == nil || !u.queue.alone)
}

// unorderedLoad returns how many unordered messages are queued. The caller holds mu.
func (o *outbox) unorderedLoad() int {
	if u := o.client.unordered.Load(); u != nil {
		return u.queue.entries.Len()
	}
	return 0
}

// abandonUnordered removes the subscriptions and the queue of a connection that begins to close. The
// caller holds mu, and has ended the client's context. Another goroutine does the work: it may be
// much, and the reader may be waiting for the stream.
func (o *outbox) abandonUnordered() {
	c := o.client
	u := c.unordered.Load()
	if u == nil {
		return
	}

	left := u.queue.entries
	u.queue.entries = container.FIFO[unorderedEntry]{}
	c.goVital(func() {
		c.broker.unordered.index.removeClient(c)
		o.awaitWriter() // it may still read a parcel whose last entry is left

		cost := 0
		for i := range left.Len() {
			e := left.At(i)
			e.extras.trace.Mark(trace.Dropped, droppedAtEnd)
			cost += e.cost()
			if e.last {
				c.broker.releaseParcel(e.parcel)
			}
		}
		c.broker.queued.addUnordered(-cost)
	})
}
