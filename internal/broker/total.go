package broker

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/session"
	"github.com/foxmq/foxmq/internal/trace"
)

const (
	// leastShare, in bytes, is what a client's queue may always hold.
	leastShare = 64 << 10
	// sharedFrom, in bytes, is the size from which a message counts once for all clients. Tracking smaller ones would
	// cost more than it gains.
	sharedFrom = 256
)

// queueTotal bounds what waits to be sent to all clients together, what writers hold in their hands included.
//
// Of one half of the total a queue may hold as much as is free: so n clients that never read leave one part in n+1 of it
// to others (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998). The other
// half is for queues that hold no more than their fair share of it: so who reads has room also when clients that never
// read came one after the other, and the first took more than is fair by now.
type queueTotal struct {
	most  int64
	taken atomic.Int64
	fresh int64 // taken too, but not published; the apply goroutine's
}

// hasRoom reports whether a queue of held bytes may take more, with so many clients connected. Only the apply
// goroutine calls it, and take, publish and share.
func (t *queueTotal) hasRoom(held, more int, clients *atomic.Int64) bool {
	if held <= leastShare {
		return true
	}
	half, free := t.most/2, t.most-t.taken.Load()-t.fresh
	size := int64(held + more)
	return size <= free-half || size <= half/max(1, clients.Load()) && int64(more) <= free
}

// take counts an entry that has been queued.
func (t *queueTotal) take(e *session.Entry[outgoing]) {
	t.fresh += ownCost(e)
	if b := e.Message.body; b != nil {
		b.holders.Add(1)
	}
}

// publish makes what has been taken visible to other goroutines.
func (t *queueTotal) publish() {
	if t.fresh != 0 {
		t.taken.Add(t.fresh)
		t.fresh = 0
	}
}

// body counts the bytes of a message that is queued for several clients until none of them needs it.
type body struct {
	size    int64
	holders atomic.Int64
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

// letGo releases one reference to a body; nil is none.
func (t *queueTotal) letGo(b *body) {
	if b != nil && b.holders.Add(-1) == 0 {
		t.taken.Add(-b.size)
	}
}

// ownCost, in bytes, is the cost of an entry without its body.
func ownCost(e *session.Entry[outgoing]) int64 {
	switch b := e.Message.body; {
	case e.Free:
		return 0
	case b != nil:
		return int64(e.Size) - b.size
	default:
		return int64(e.Size)
	}
}

// cost is that of entries that have left a queue.
type cost struct {
	bytes  int // that they counted in the queue
	own    int64
	bodies []*body
}

func (c *cost) add(e *session.Entry[outgoing]) {
	if e.Free {
		return
	}
	c.bytes += e.Size
	c.own += ownCost(e)
	if b := e.Message.body; b != nil {
		c.bodies = append(c.bodies, b)
	}
}

// release subtracts the cost and resets c.
func (t *queueTotal) release(c *cost) {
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
	if _, inFlight := s.Load(); s.Bytes() == 0 && inFlight == 0 {
		return
	}
	c.helpers.Go(func() {
		c.loseSession(s, slow)
		var left cost
		for e := range s.Counted() {
			left.add(e)
			e.Message.trace().Mark(trace.Dropped, droppedAtEnd)
		}
		c.broker.queued.release(&left)
	})
}
