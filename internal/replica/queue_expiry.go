package replica

import "github.com/foxmq/foxmq/internal/replica/loss"

// Only deliveries that were never offered to a connection expire in the state. Others may have been sent, which only the
// connection's node can tell.

// offer records that all queued deliveries may be sent from now on, and returns the lowest number that was not offered
// before.
func (q *queue) offer() uint64 {
	for _, b := range q.expiring {
		b.watched = 0
	}
	first := q.offered
	q.offered, q.implied, q.expiring = q.next, 0, nil
	return first
}

// withdraw records that deliveries from this number on were not sent after all. They may therefore expire, and are sent
// without DUP.
func (q *queue) withdraw(unsent uint64) {
	if unsent >= q.offered {
		return
	}
	q.offered = unsent
	start, _ := q.search(unsent)
	for _, b := range q.blocks[start:] {
		for i := range b.list {
			b.watch(i)
		}
	}
}

// expireQueue removes the deliveries that have expired.
func (m *Machine) expireQueue(s *session) {
	q := &s.queue
	for len(q.expiring) > 0 && q.expiring[0].expires <= m.time {
		b := q.expiring.Remove(0)
		for i := 0; i < len(b.list); {
			if at, ok := b.deadline(i); ok && at <= m.time {
				m.loseDelivery(loss.MessageExpired, s, &b.list[i])
				m.completeAt(b, i)
				m.counts.QueueExpired++
			} else {
				b.watch(i)
				i++
			}
		}
	}
	q.compact()
}

// deadline returns when a delivery expires, if it can.
func (b *block) deadline(i int) (at int64, ok bool) {
	body := b.list[i].body
	if !body.message.HasExpiry || b.number(i) < b.session.queue.offered {
		return 0, false
	}
	return body.message.deadline(body.time), true
}

// watch makes sure that expireQueue examines the block when the delivery expires.
func (b *block) watch(i int) {
	if at, ok := b.deadline(i); ok && (b.watched == 0 || at < b.expires) {
		b.unwatch()
		b.expires = at
		b.session.queue.expiring.Push(b)
	}
}

func (b *block) unwatch() {
	if b.watched > 0 {
		b.session.queue.expiring.Remove(b.watched - 1)
	}
}

// Before implements queues.Item. The order of equal times does not matter.
func (b *block) Before(other *block) bool { return b.expires < other.expires }

// Moved implements queues.Item.
func (b *block) Moved(index int) { b.watched = index + 1 }
