package broker

import (
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/share"
)

const (
	// shortQueue is the size up to which a queue counts as short. A short queue always accepts a
	// message that is not large.
	shortQueue = 64 << 10
	// largeMessage is the size in bytes above which a message counts as large.
	largeMessage = 64 << 10
	// A message of at least sharedFrom bytes counts once for all clients. Tracking smaller ones
	// would cost more than it saves.
	sharedFrom = 256
)

// queueTotal limits the bytes that are queued for all clients together, including the messages that
// are being written.
//
// Package share decides how much of the total each user may hold. Two more rules protect the
// clients of one user from each other; each rule governs one half of the total. In the first half,
// a queue may grow only while it is smaller than the room that its user has left in that half. So n
// clients that never read leave 1/(n+1) of that half to the others (Choudhury and Hahne, "Dynamic
// queue length thresholds for shared-memory packet switches", 1998). In the second half, a queue
// may hold an equal share: the half divided by the user's number of connections. So a client that
// reads still has room, even if clients that stopped reading have filled the first half.
//
// Short queues, and queues within an equal share, accept messages even when their user has used up
// its share. These bytes are called an overdraft. They are not counted when other users' shares are
// computed, so they do not shrink those shares.
//
// Concurrency: any goroutine may call unref, release and addUnordered; only the goroutine that applies
// ordered commands calls the other methods.
type queueTotal struct {
	limit       atomic.Int64
	taken       atomic.Int64
	overdraft   atomic.Int64 // the part of taken that is an overdraft
	unordered   atomic.Int64 // the part of taken that unordered messages hold
	unpublished int64        // bytes queued since the last flush, which taken does not include yet
	seen        int64        // the value of taken at the last flush; since then, only unordered can have risen

	mu    sync.Mutex
	large map[*command.Message]*sharedBody // the bodies that shareLarge has returned, by message; guarded by mu
}

// hasPlenty is a cheap check that saves calling admit: it reports whether the queue is short and,
// with more bytes, half the total is free.
func (t *queueTotal) hasPlenty(held, more int) bool {
	return held <= shortQueue && t.seen+t.unpublished+int64(more) <= t.limit.Load()/2
}

// admit reports whether the client's queue, which holds the given number of bytes, may take the
// entry, and whether that is an overdraft.
func (t *queueTotal) admit(c *client, held int, e *session.Entry[outgoing]) (ok, overdraft bool) {
	limit := t.limit.Load()
	half := limit / 2
	more := int64(e.Size)
	short := held <= shortQueue
	a := &c.userQuota.Account
	size := int64(held) + more
	taken := t.taken.Load() + t.unpublished
	if size <= half-taken {
		return true, false
	}

	// A long queue must fit its user's room in the first half, or an equal share of the second.
	own := a.Queued()
	exceedsRoom := !short && size > half-min(own, taken)
	if exceedsRoom && size > half/max(1, a.Held[quota.PoolConnections].Load()) {
		return false, false
	}

	wants := ownCost(e)
	if a.Admits(share.Of(limit, taken-t.overdraft.Load()), own+more-wants, wants) {
		return true, false
	}

	// The user has used up its share, so only an overdraft is left.
	if held > 0 && taken > limit && c.shortOfMemory() {
		return false, false
	}
	if short {
		return more <= largeMessage || taken <= limit, true
	}
	equalShare := half / max(1, c.broker.counters.Clients.Load())
	return size <= equalShare && taken+more <= limit, true
}

// take counts an entry that has been queued for the client.
func (t *queueTotal) take(c *client, e *session.Entry[outgoing]) {
	t.unpublished += ownCost(e)
	c.userQuota.Enqueued += int64(e.Size)

	b := e.Message.body
	if b == nil {
		return
	}

	// Only a body made by the function overdrawn has no holder yet, and is not counted yet.
	holders := b.holders.Add(1)
	if holders == 1 {
		t.unpublished += b.size
		t.overdraft.Add(b.size)
	}
}

// overdrawn returns a copy of the entry with a sharedBody of its own, which counts the entry's
// whole size as an overdraft.
func overdrawn(e session.Entry[outgoing]) *session.Entry[outgoing] {
	e.Message.body = &sharedBody{size: int64(e.Size), overdraft: true}
	return &e
}

// enter queues an entry if the client's limits and the total allow it. The caller holds mu.
func (o *outbox) enter(e *session.Entry[outgoing]) session.Verdict {
	c := o.client
	total := &c.broker.queued
	if held := o.session.Bytes() + o.leaving; !e.Free && !total.hasPlenty(held, e.Size) {
		switch ok, overdraft := total.admit(c, held, e); {
		case !ok:
			c.broker.counters.QueueTotalFull.Add(1)
			return e.Refusal()
		case overdraft:
			e = overdrawn(*e)
		}
	}

	verdict := o.session.Push(*e)
	if verdict == session.Queued {
		if !e.Free {
			total.take(c, e)
		}
		traceQueued(e)
	}
	return verdict
}

// countRetained counts a large retained message that is about to be put at the front of the
// client's queue, and reports whether there is room. It must be counted because a newer retained
// message may replace it, after which only this queue keeps it in memory.
func (t *queueTotal) countRetained(c *client, e *session.Entry[outgoing]) bool {
	b := t.shareLarge(e.Message.message)
	if b == nil {
		return true
	}
	defer t.unref(b)

	e.Message.body = b
	ok, overdraft := t.admit(c, 0, e)
	if !ok {
		c.broker.counters.QueueTotalFull.Add(1)
		return false
	}

	if overdraft {
		*e = *overdrawn(*e)
	}
	t.take(c, e)
	return true
}

// addUnordered counts bytes of unordered messages, or releases them if the number is negative.
func (t *queueTotal) addUnordered(bytes int) {
	t.unordered.Add(int64(bytes))
	t.taken.Add(int64(bytes))
}

// flush adds the bytes queued since the last flush to t.taken, where other goroutines see them.
func (t *queueTotal) flush() {
	if t.unpublished != 0 {
		t.seen = t.taken.Add(t.unpublished)
		t.unpublished = 0
	}
}

// sharedBody counts the bytes of a message once, although it is in several clients' queues, until
// the last of them releases it.
type sharedBody struct {
	size      int64
	holders   atomic.Int64
	message   *command.Message // its key in queueTotal.large; nil if it is not in that map
	overdraft bool
}

// share returns the sharedBody of a message for the given number of clients, or nil if it is not
// worth tracking. The caller must unref it.
func (t *queueTotal) share(m *command.Message, clients int) *sharedBody {
	size := messageSize(m)
	if clients < 2 || size < sharedFrom {
		return nil
	}
	b := &sharedBody{size: int64(size)}
	b.holders.Store(1)
	t.unpublished += b.size
	return b
}

// shareLarge is like share for a message that is queued for each client in a separate call: all
// calls for one message get the same sharedBody. It returns nil if the message is not large. The
// caller must unref the result.
func (t *queueTotal) shareLarge(m *command.Message) *sharedBody {
	size := messageSize(m)
	if size <= largeMessage {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if b := t.large[m]; b != nil {
		holders := b.holders.Add(1)
		if holders > 1 { // otherwise its last holder has just released it
			return b
		}
	}

	b := &sharedBody{size: int64(size), message: m}
	b.holders.Store(1)
	t.unpublished += b.size
	t.large[m] = b
	return b
}

// unref releases one reference to a sharedBody, which may be nil.
func (t *queueTotal) unref(b *sharedBody) {
	if b == nil {
		return
	}
	holders := b.holders.Add(-1)
	if holders > 0 {
		return
	}

	t.taken.Add(-b.size)
	if b.overdraft {
		t.overdraft.Add(-b.size)
	}

	if b.message != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.large[b.message] == b {
			delete(t.large, b.message)
		}
	}
}

// ownCost returns the size of an entry in bytes, less the part that its sharedBody counts.
func ownCost(e *session.Entry[outgoing]) int64 {
	if b := e.Message.body; b != nil {
		return int64(e.Size) - b.size
	}
	return int64(e.Size)
}

// queueCost adds up the sizes of entries that have left a queue, so that queueTotal.release can
// subtract them at once.
type queueCost struct {
	bytes  int // the entries' size in the client's queue
	own    int64
	bodies []*sharedBody
}

func (c *queueCost) add(e *session.Entry[outgoing]) {
	// Free entries are exempt from the limits, unless countRetained gave them a body.
	if e.Free && e.Message.body == nil {
		return
	}
	c.bytes += e.Size
	c.own += ownCost(e)
	if b := e.Message.body; b != nil {
		c.bodies = append(c.bodies, b)
	}
}

// release subtracts the cost of a user's entries and resets c.
func (t *queueTotal) release(user *quota.User, c *queueCost) {
	if c.bytes == 0 {
		return
	}

	user.Dequeued.Add(int64(c.bytes))
	if c.own != 0 {
		t.taken.Add(-c.own)
	}
	for _, b := range c.bodies {
		t.unref(b)
	}

	clear(c.bodies)
	c.bytes = 0
	c.own = 0
	c.bodies = c.bodies[:0]
}

// abandon records the loss of a queue that will not be sent, and subtracts its bytes from the
// total. The caller holds mu. Another goroutine does the work, since the queue may be long.
func (o *outbox) abandon(s *session.Session[outgoing]) {
	c := o.client
	slow := o.slow
	if queued, inFlight := s.Load(); queued+inFlight == 0 {
		return
	}

	c.goVital(func() {
		c.recordLostSession(s, slow)
		var left queueCost
		for e := range s.Counted() {
			left.add(e)
			e.Message.trace().Mark(trace.Dropped, droppedAtEnd)
		}
		for e := range s.Queue() {
			if e.Free {
				left.add(e)
			}
		}
		c.broker.queued.release(c.userQuota, &left)
	})
}
