package replica

import (
	"cmp"
	"iter"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/container"
)

// queue holds the unfinished deliveries of a session at QoS 1 and 2.
type queue struct {
	next    uint64 // number of the next delivery
	offered uint64 // deliveries with lower numbers may have been sent; all others have not
	// implied counts the newest deliveries that were queued while the client was disconnected and
	// are all unfinished. The session's stored record has next minus implied, and Load restores
	// next by counting the stored deliveries. So queuing a message for a disconnected session
	// rewrites only one block of deliveries on disk, and not the session's record.
	implied uint64

	blocks   []*block               // by ascending numbers
	emptied  int                    // number of empty blocks that compact has not removed yet
	live     int                    // number of unfinished deliveries
	replayed int                    // how many of the deliveries are retained messages for new subscriptions
	direct   tally                  // the deliveries of direct messages, which have separate limits
	bytes    int64                  // size of the deliveries that are neither retained nor direct messages
	expiring container.Heap[*block] // the blocks with deliveries that can expire
	overdue  []uint64               // block.first of the blocks that may have overdue deliveries, ascending

	shared      int            // how many of the deliveries belong to shared subscriptions
	movable     map[string]int // how many of those have QoS 1, by shared subscription; see reassignShared
	movablePeak int32          // of the map movable, for container.Delete
}

// tally is the number and the size of some deliveries.
type tally struct {
	count int
	bytes int64
}

// fits reports whether the limits and shares allow one more delivery of the message in the
// session's queue. The argument own is the size of the delivery without its message.
func (m *Machine) fits(s *session, b *body, own int) bool {
	m.expireQueue(s)
	return m.roomInQueue(&s.queue, b, own) && m.roomInAll(b, own, m.overhead()) &&
		(s.account == m.groups.reassigning || !m.exceedsDelivery(s, b, own).found())
}

// roomInQueue reports whether the limits for one queue allow one more delivery.
func (m *Machine) roomInQueue(q *queue, b *body, own int) bool {
	count, bytes := q.live-q.replayed-q.direct.count, q.bytes
	if b.sender != nil {
		count, bytes = q.direct.count, q.direct.bytes
	}
	return count < m.limits.Queue && within(m.limits.QueueBytes, bytes, b.message.size()+own)
}

// roomInAll reports whether the limits for all queues together allow one more delivery. The
// argument overhead is the fixed number of bytes charged for each delivery.
func (m *Machine) roomInAll(b *body, own, overhead int) bool {
	fresh := oneIf(b.uses == 0)*b.message.size() + own
	return m.counts.Queued < m.limits.Queued &&
		m.counts.QueuedBytes+int64(fresh) <= m.limits.QueuedBytes-int64(m.counts.Queued+1)*int64(overhead)
}

// reserve allocates the given number of consecutive delivery numbers in a session, and returns
// the first.
func (m *Machine) reserve(s *session, count uint64) uint64 {
	q := &s.queue
	q.next += count
	switch {
	case s.connected:
		q.offered = q.next
	case m.level >= level.Blocks:
		q.implied += count
	}
	if q.implied == 0 && s.changeIndex == 0 { // checking here saves a call of touch for each delivery
		m.changes.touch(s)
	}
	if q.implied == 0 {
		m.meter.countRehash(s.cost())
	}
	return q.next - count
}

// enqueue queues a delivery under a number that was reserved for it.
func (m *Machine) enqueue(s *session, number uint64, p pending) {
	m.addDelivery(s.blockFor(number, m.level < level.Blocks), number, p)
}

// addDelivery adds a delivery to its block, and counts it.
func (m *Machine) addDelivery(b *block, number uint64, p pending) {
	b.watch(b.insert(number, p, &m.changes))
	m.countDelivery(b, &p, 1)
	m.addUse(&p)
}

// complete removes the delivery with the given number, if there is one. The caller must then
// call compact.
func (m *Machine) complete(q *queue, number uint64) {
	if b, i := q.find(number); b != nil {
		m.completeAt(b, i)
	}
}

func (m *Machine) completeAt(b *block, i int) {
	q := &b.session.queue
	if b.number(i) >= q.next-q.implied {
		q.implied = 0
		m.changes.touch(b.session)
	}
	m.countDelivery(b, &b.list[i], -1)
	m.removeUse(&b.list[i])
	b.remove(i, &m.changes)
	if b.deleted {
		q.emptied++
		b.unwatch()
	}
}

// countDelivery updates the counts for a delivery that is added (sign 1) or removed (sign -1).
func (m *Machine) countDelivery(b *block, p *pending, sign int) {
	m.meter.count(1, deliveryPrice)

	if p.group() != "" {
		b.countShared(p, sign)
	}

	s := b.session
	q, own := &s.queue, p.ownBytes()
	q.live += sign
	m.counts.Queued += sign
	m.counts.QueuedBytes += int64(sign * own)
	m.chargeWaiting(s.account, p.body, own, sign)
	switch {
	case p.replayed:
		q.replayed += sign
	case p.body.sender != nil:
		q.direct.count += sign
		q.direct.bytes += int64(sign * (p.body.message.size() + own))
	default:
		q.bytes += int64(sign * (p.body.message.size() + own))
	}
}

// countShared is the part of countDelivery for a delivery of a shared subscription.
func (b *block) countShared(p *pending, sign int) {
	q := &b.session.queue
	b.shared += sign
	q.shared += sign
	if p.qos != 1 {
		return
	}

	if q.movable == nil {
		q.movable = map[string]int{}
	}
	if count := q.movable[p.group()] + sign; count > 0 {
		q.movable[p.group()] = count
	} else {
		q.movable = container.Delete(q.movable, p.group(), &q.movablePeak)
	}
}

// search returns the index in q.blocks of the block for a delivery number, or where that block
// would be inserted.
func (q *queue) search(number uint64) (i int, found bool) {
	first := number - number%blockSize
	if last := len(q.blocks) - 1; last >= 0 && q.blocks[last].first == first {
		return last, true
	}
	return slices.BinarySearchFunc(q.blocks, first, func(b *block, first uint64) int {
		return cmp.Compare(b.first, first)
	})
}

// blockFor returns the block for a new delivery, and creates it if necessary. If the
// argument single is true, a new block uses the format from below level.Blocks, with a
// record for each delivery.
func (s *session) blockFor(number uint64, single bool) *block {
	q := &s.queue
	i, found := q.search(number)
	switch {
	case !found:
		q.blocks = slices.Insert(q.blocks, i, nil)
	case q.blocks[i].deleted:
		q.emptied--
	default:
		return q.blocks[i]
	}
	q.blocks[i] = newBlock(s, number, single)
	return q.blocks[i]
}

// find returns the block of the delivery with the given number and its index there, or nil if there
// is none.
func (q *queue) find(number uint64) (*block, int) {
	if at, found := q.search(number); found {
		if i, found := q.blocks[at].search(number); found {
			return q.blocks[at], i
		}
	}
	return nil, 0
}

// from returns the deliveries whose numbers are not below the argument least, with their numbers.
// The queue must not change during the iteration.
func (q *queue) from(least uint64) iter.Seq2[uint64, *pending] {
	return func(yield func(uint64, *pending) bool) {
		start, _ := q.search(least)
		for _, b := range q.blocks[start:] {
			for i := range b.list {
				if number := b.number(i); number >= least && !yield(number, &b.list[i]) {
					return
				}
			}
		}
	}
}

// compact removes the empty blocks once they are the majority.
func (q *queue) compact() {
	if 2*q.emptied > len(q.blocks) {
		q.blocks, q.emptied = shrunk(slices.DeleteFunc(q.blocks, func(b *block) bool { return b.deleted })), 0
		q.expiring = shrunk(q.expiring)
		q.pruneOverdue()
	}
}

func (m *Machine) clearQueue(q *queue) {
	for _, b := range q.blocks {
		for !b.deleted {
			m.completeAt(b, len(b.list)-1)
		}
	}
	q.compact()
}

// fromGroups lists the deliveries in the queue that belong to shared subscriptions.
func (q *queue) fromGroups() []numbered {
	list := make([]numbered, 0, q.shared)
	for _, b := range q.blocks {
		if len(list) == q.shared {
			break
		}
		if b.shared == 0 {
			continue
		}

		for i, p := range b.list {
			if p.group() != "" {
				list = append(list, numbered{b.number(i), p})
			}
		}
	}
	return list
}

// where returns copies of the deliveries that meet a condition.
func (q *queue) where(meets func(*pending) bool) (list []numbered) {
	for number, p := range q.from(0) {
		if meets(p) {
			list = append(list, numbered{number, *p})
		}
	}
	return list
}

func (m *Machine) acknowledge(s *session, a *Ack) Outcome {
	if s.work != nil {
		m.acknowledgeJobs(s, a)
	}
	q := &s.queue
	for _, number := range a.Received {
		if b, i := q.find(number); b != nil && b.list[i].qos == 2 {
			b.list[i].received = true
			b.touch(i, &m.changes)
		}
	}
	for _, number := range a.Done {
		m.complete(q, number)
	}
	q.compact()
	return Applied
}
