package replica

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/queues"
)

// queue holds the unfinished deliveries of a session at QoS 1 and 2.
type queue struct {
	next    uint64 // number of the next delivery
	offered uint64 // deliveries below this number may have been sent; those from it on have not

	recorded uint64 // unfinished deliveries below this number have records

	slots    []numbered          // by ascending number; the first one is unfinished
	live     int                 // number of unfinished deliveries
	replayed int                 // number of those that are retained messages for new subscriptions
	bytes    int                 // size of the others
	expiring queues.Heap[expiry] // expiring deliveries from offered on; may include finished ones
}

// numbered is a slot in a queue. Pending is nil once the delivery is finished.
type numbered struct {
	number  uint64
	pending *pending
}

// pending is an unfinished delivery.
type pending struct {
	Delivery
	body     *body
	group    string // the shared subscription that it belongs to, if any
	received bool   // PUBREC was received
	replayed bool   // it is a retained message for a new subscription
	record   *queued
}

// body is a queued message. It is shared by all pending deliveries of the message, which refer to it by its ID.
type body struct {
	*mark   // nil before the first Flush that finds it in a queue
	id      uint64
	message *Message
	time    int64 // start of its expiry interval
	place   Place
	uses    int // number of pending deliveries
}

func (m *Machine) newBody(msg *Message, time int64, place Place) *body {
	m.bodies++
	return &body{id: m.bodies, message: msg, time: time, place: place}
}

// fits reports whether the limits allow one more delivery of the message in the session's queue. Own is the result of
// pending.own.
func (m *Machine) fits(s *session, b *body, own int) bool {
	m.expireQueue(s)
	return m.roomInQueue(&s.queue, b, own)
}

func (m *Machine) roomInQueue(q *queue, b *body, own int) bool {
	return q.live-q.replayed < m.limits.Queue && q.bytes+b.message.size()+own <= m.limits.QueueBytes &&
		m.roomForBody(b, own)
}

// own returns the size of a delivery without its message: the subscription identifiers and the name of the shared
// subscription, which are stored in its record.
func (p *pending) own() int { return ownBytes(p.group, len(p.IDs)) }

func ownBytes(group string, ids int) int { return len(group) + 4*ids }

// roomForBody reports whether the limits for all queues together allow one more delivery.
func (m *Machine) roomForBody(b *body, own int) bool {
	fresh := one(b.uses == 0)*b.message.size() + own
	return m.counts.Queued < m.limits.Queued && m.counts.QueuedBytes+fresh <= m.limits.QueuedBytes
}

// enqueue assigns the next number to a delivery and queues it.
func (m *Machine) enqueue(s *session, p *pending) {
	q := &s.queue
	p.Number = q.next
	q.next++
	switch {
	case s.connected:
		q.offered = q.next
	case p.Message.HasExpiry:
		q.expires(p)
	}
	if s.place == 0 { // touch checks this too; avoids a call for each delivery
		m.changes.touch(s)
	}
	m.admit(q, p)
}

// admit adds a delivery to the queue. Its number must be the highest so far.
func (m *Machine) admit(q *queue, p *pending) {
	q.slots = append(q.slots, numbered{p.Number, p})
	q.live++
	q.account(p, 1)
	m.counts.Queued++
	m.counts.QueuedBytes += p.own()
	if p.body.uses++; p.body.uses == 1 {
		m.counts.QueuedBytes += p.body.message.size()
		if p.body.mark != nil {
			m.changes.revive(p.body)
		}
	}
}

// withdraw records that deliveries from this number on were not sent after all. They may therefore expire, and are sent
// without DUP.
func (q *queue) withdraw(number uint64) {
	if number >= q.offered {
		return
	}
	q.offered = number
	for _, s := range q.slots {
		if p := s.pending; p != nil && p.Number >= number && p.Message.HasExpiry {
			q.expires(p)
		}
	}
}

// expires schedules the expiry of a delivery that was not offered to a connection yet.
func (q *queue) expires(p *pending) {
	q.expiring.Push(expiry{p.Message.deadline(p.Time), p.Number})
}

// account updates the counts for a delivery that is added (sign 1) or removed (sign -1).
func (q *queue) account(p *pending, sign int) {
	if p.replayed {
		q.replayed += sign
	} else {
		q.bytes += sign * (p.Message.size() + p.own())
	}
}

// find returns the slot index of the delivery with the given number, or -1 if there is none.
func (q *queue) find(number uint64) int {
	i, found := slices.BinarySearchFunc(q.slots, number, func(s numbered, n uint64) int { return cmp.Compare(s.number, n) })
	if !found || q.slots[i].pending == nil {
		return -1
	}
	return i
}

// complete removes the delivery in the given slot from the queue.
func (m *Machine) complete(q *queue, place int) {
	p := q.slots[place].pending
	q.slots[place].pending = nil
	q.live--
	q.account(p, -1)
	m.counts.Queued--
	m.counts.QueuedBytes -= p.own()
	if p.record != nil {
		m.changes.drop(p.record)
	}
	if p.body.uses--; p.body.uses == 0 {
		m.counts.QueuedBytes -= p.body.message.size()
		if p.body.mark != nil {
			m.changes.drop(p.body)
		}
	}
}

// tidy removes the slots of finished deliveries once there are many.
func (q *queue) tidy() {
	for len(q.slots) > 0 && q.slots[0].pending == nil {
		q.slots = q.slots[1:]
	}
	if len(q.slots) > 2*q.live+32 {
		q.slots = slices.DeleteFunc(q.slots, func(s numbered) bool { return s.pending == nil })
	}
	if q.live == 0 {
		q.slots = nil
	}
}

// empty removes all deliveries.
func (m *Machine) empty(q *queue) {
	for i := range q.slots {
		if q.slots[i].pending != nil {
			m.complete(q, i)
		}
	}
	q.tidy()
}

// unfinished lists the deliveries in the queue.
func (q *queue) unfinished() []Unfinished {
	list := make([]Unfinished, 0, q.live)
	for _, s := range q.slots {
		if s.pending != nil {
			list = append(list, Unfinished{Delivery: &s.pending.Delivery, Received: s.pending.received})
		}
	}
	return list
}

// fromGroups lists the deliveries in the queue that belong to shared subscriptions.
func (q *queue) fromGroups() (list []*pending) {
	for _, s := range q.slots {
		if s.pending != nil && s.pending.group != "" {
			list = append(list, s.pending)
		}
	}
	return list
}

// expireQueue removes expired deliveries that were never offered to a connection. Others may have been sent, which only
// the connection's node can tell.
func (m *Machine) expireQueue(s *session) {
	q := &s.queue
	for len(q.expiring) > 0 && q.expiring[0].at <= m.time {
		next := q.expiring.Remove(0)
		if i := q.find(next.number); i >= 0 {
			m.complete(q, i)
			m.counts.QueueExpired++
		}
	}
	q.tidy()
}

// offer records that all queued deliveries may be sent from now on, and returns the lowest number that was not offered
// before.
func (q *queue) offer() uint64 {
	first := q.offered
	q.offered, q.expiring = q.next, nil
	return first
}

func (m *Machine) acknowledge(s *session, a *Ack) Outcome {
	q := &s.queue
	for _, number := range a.Received {
		if i := q.find(number); i >= 0 && q.slots[i].pending.QoS == 2 {
			m.receive(q.slots[i].pending)
		}
	}
	for _, number := range a.Done {
		if i := q.find(number); i >= 0 {
			m.complete(q, i)
		}
	}
	q.tidy()
	return Applied
}

// receive records that PUBREC was received.
func (m *Machine) receive(p *pending) {
	p.received = true
	if p.record != nil {
		m.changes.touch(p.record)
	}
}

// expiry is the time at which a delivery expires.
type expiry struct {
	at     int64 // consensus time, ns
	number uint64
}

// Before implements queues.Item. The order of equal times does not matter.
func (e expiry) Before(other expiry) bool { return e.at < other.at }

// Moved implements queues.Item.
func (expiry) Moved(int) {}
