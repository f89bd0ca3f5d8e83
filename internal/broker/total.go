package broker

import (
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/share"
)

const (
	// leastShare, in bytes, is the length up to which a queue is short. A short queue always takes a message that is not large.
	leastShare = 64 << 10
	// largeMessage, in bytes, is the size above which a message is large.
	largeMessage = 64 << 10
	// sharedFrom, in bytes, is the size from which a message counts once for all clients. Tracking smaller ones would
	// cost more than it gains.
	sharedFrom = 256
)

// queueTotal bounds what waits to be sent to all clients together, what writers hold in their hands included.
//
// Users share it by the rule of package share. The clients of one user are protected from each other as follows. Of one
// half of the total a queue may hold as much as the user has left free: so n clients that never read leave one part in n+1
// of it to others (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998). The other
// half is for queues that hold no more than an equal share of it: so who reads has room also when clients that never
// read came one after the other, and the first took more than is fair by now.
//
// Short queues and those within an equal share go on when their user has its whole share. That is an overdraft, and other
// users' shares are computed without it.
//
// Concurrency: letGo and release may be called by any goroutine, all else only by the apply goroutine.
type queueTotal struct {
	most      int64
	taken     atomic.Int64
	overdraft atomic.Int64 // the part of taken that is one
	fresh     int64        // taken too, but not published
	seen      int64        // taken when it was last published; it can only have fallen since

	mu    sync.Mutex
	large map[*replica.Message]*body // see shareLarge; guarded by mu
}

// plenty is the fast path of admit: it reports whether the queue is short and half of the total stays free.
func (t *queueTotal) plenty(held, more int) bool {
	return held <= leastShare && t.seen+t.fresh+int64(more) <= t.most/2
}

// admit reports whether the client's queue, which holds so many bytes, may take the entry, and whether that is an overdraft.
func (t *queueTotal) admit(c *client, held int, e *session.Entry[outgoing]) (ok, overdraft bool) {
	half, more, short := t.most/2, int64(e.Size), held <= leastShare
	a, size, taken := &c.userQuota.account, int64(held)+more, t.taken.Load()+t.fresh
	if size <= half-taken {
		return true, false
	}
	own := a.queued()
	if !short && size > half-min(own, taken) && size > half/max(1, a.held[PoolConnections].Load()) {
		return false, false
	}
	wants := ownCost(e)
	if a.admits(share.Of(t.most, taken-t.overdraft.Load()), own+more-wants, wants) {
		return true, false
	}
	if short {
		return more <= largeMessage || taken <= t.most, true
	}
	return size <= half/max(1, c.broker.counters.clients.Load()) && taken+more <= t.most, true
}

// take counts an entry that has been queued for the client.
func (t *queueTotal) take(c *client, e *session.Entry[outgoing]) {
	t.fresh += ownCost(e)
	c.userQuota.enqueued += int64(e.Size)
	if b := e.Message.body; b != nil && b.holders.Add(1) == 1 { // only that of an overdraft had no holder
		t.fresh += b.size
		t.overdraft.Add(b.size)
	}
}

// overdrawn returns the entry with a body of its own, which counts all of it as an overdraft.
func overdrawn(e session.Entry[outgoing]) *session.Entry[outgoing] {
	e.Message.body = &body{size: int64(e.Size), overdraft: true}
	return &e
}

// enter is push with mu held.
func (o *outbox) enter(e *session.Entry[outgoing]) session.Verdict {
	c := o.client
	total := &c.broker.queued
	if held := o.session.Bytes() + o.leaving; !e.Free && !total.plenty(held, e.Size) {
		switch ok, overdraft := total.admit(c, held, e); {
		case !ok:
			c.broker.counters.queueTotalFull.Add(1)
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

// countRetained counts a large retained message that is about to be put in front of the client's queue, and reports whether
// there is room. The message may be replaced meanwhile, and is then in memory for this queue alone.
func (t *queueTotal) countRetained(c *client, e *session.Entry[outgoing]) bool {
	b := t.shareLarge(e.Message.message)
	if b == nil {
		return true
	}
	defer t.letGo(b)
	e.Message.body = b
	ok, overdraft := t.admit(c, 0, e)
	if !ok {
		c.broker.counters.queueTotalFull.Add(1)
		return false
	}
	if overdraft {
		*e = *overdrawn(*e)
	}
	t.take(c, e)
	return true
}

// publish makes what has been taken visible to other goroutines.
func (t *queueTotal) publish() {
	if t.fresh != 0 {
		t.seen = t.taken.Add(t.fresh)
		t.fresh = 0
	}
}

// body counts the bytes of a message that is queued for several clients until none of them needs it.
type body struct {
	size      int64
	holders   atomic.Int64
	message   *replica.Message // its key in queueTotal.large; nil: it is not there
	overdraft bool
}

// share returns the body of a message for so many clients, or nil if it is not worth tracking. The caller must let it
// go.
func (t *queueTotal) share(m *replica.Message, clients int) *body {
	size := messageSize(m)
	if clients < 2 || size < sharedFrom {
		return nil
	}
	b := &body{size: int64(size)}
	b.holders.Store(1)
	t.fresh += b.size
	return b
}

// shareLarge is share for a message that is queued for one client at a time. It returns nil unless the message is large.
func (t *queueTotal) shareLarge(m *replica.Message) *body {
	size := messageSize(m)
	if size <= largeMessage {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if b := t.large[m]; b != nil && b.holders.Add(1) > 1 { // else its last holder has just let it go
		return b
	}
	b := &body{size: int64(size), message: m}
	b.holders.Store(1)
	t.fresh += b.size
	t.large[m] = b
	return b
}

// letGo releases one reference to a body; nil is none.
func (t *queueTotal) letGo(b *body) {
	if b == nil || b.holders.Add(-1) > 0 {
		return
	}
	if t.taken.Add(-b.size); b.overdraft {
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

// ownCost, in bytes, is the cost of an entry without its body.
func ownCost(e *session.Entry[outgoing]) int64 {
	if b := e.Message.body; b != nil {
		return int64(e.Size) - b.size
	}
	return int64(e.Size)
}

// cost is that of entries that have left a queue.
type cost struct {
	bytes  int // that they counted in the queue
	own    int64
	bodies []*body
}

func (c *cost) add(e *session.Entry[outgoing]) {
	if e.Free && e.Message.body == nil { // see countRetained for those with one
		return
	}
	c.bytes += e.Size
	c.own += ownCost(e)
	if b := e.Message.body; b != nil {
		c.bodies = append(c.bodies, b)
	}
}

// release subtracts the cost of a user's entries and resets c.
func (t *queueTotal) release(user *userQuota, c *cost) {
	if c.bytes == 0 {
		return
	}
	user.dequeued.Add(int64(c.bytes))
	if c.own != 0 {
		t.taken.Add(-c.own)
	}
	for _, b := range c.bodies {
		t.letGo(b)
	}
	clear(c.bodies)
	c.bytes, c.own, c.bodies = 0, 0, c.bodies[:0]
}

// abandon records the loss of a queue that will not be sent, and releases its cost. The caller holds mu; a helper does the work,
// since the queue may be long.
func (o *outbox) abandon(s *session.Session[outgoing]) {
	c, slow := o.client, o.slow
	if queued, inFlight := s.Load(); queued+inFlight == 0 {
		return
	}
	c.helpers.Go(func() {
		c.loseSession(s, slow)
		var left cost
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
