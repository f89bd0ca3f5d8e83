package replica

import (
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/share"
)

// With the policy DropOldest, a disconnected session or a work queue that is at its own limit evicts
// its oldest messages for a new one, but only if the new one then fits. Above a limit that was
// lowered, it evicts just enough not to grow.

// maxSpared is how many deliveries that must stay an eviction passes over before it gives up.
// Otherwise each message could cause a pass over a whole session.
const maxSpared = 4096

// eviction adds up what changes if a new message replaces some old ones.
type eviction struct {
	account *account
	body    *body // the new message

	missing tally // the room that the session or queue still lacks
	pool    tally // growth of the pool of waiting messages
	charged int64 // growth of the account's bytes
	spared  int   // deliveries that were passed over
}

// newEviction begins the eviction for a delivery or job that takes own bytes without its message.
func newEviction(a *account, b *body, own int, missing tally) eviction {
	return eviction{
		account: a,
		body:    b,
		missing: missing,
		pool:    tally{1, int64(own + deliveryOverhead + oneIf(b.pooled == 0)*b.message.size())},
		charged: int64(b.chargeFor(a, own)),
	}
}

// missingFor returns what must be removed so that one more item neither exceeds the limit nor, if
// that is exceeded already, adds to the excess.
func (t tally) missingFor(limit tally, size int) tally {
	return tally{oneIf(t.count >= limit.count), int64(size) - max(limit.bytes-t.bytes, 0)}
}

func (e *eviction) enough() bool { return e.missing.count <= 0 && e.missing.bytes <= 0 }

// add counts an old delivery or job, which has that size in its session or queue.
func (e *eviction) add(b *body, in room, own, size int) {
	e.missing.add(size, -1)

	// The message itself is freed only with its last use.
	message := oneIf(b != e.body) * b.message.size()
	e.charged -= int64(own + deliveryOverhead + oneIf(b.claims.of(e.account) == 1)*message)
	if in == inPool {
		e.pool.add(own+deliveryOverhead+oneIf(b.pooled == 1)*message, -1)
	}
}

// fitsAfter reports whether the new message fits after the eviction, into its own queue and into
// the pools that the function returns.
func (m *Machine) fitsAfter(e *eviction, pools func() (count, bytes share.Pool)) bool {
	count, bytes := pools()
	return e.enough() &&
		m.staysLoadable(e.pool.bytes-int64(e.pool.count)*deliveryOverhead) &&
		!m.exceeds(e.account, PoolWaiting, count, e.pool.count, 0).found() &&
		!m.exceedsBy(e.account, PoolWaitingBytes, bytes, e.pool.bytes, e.charged).found()
}

// evicts reports whether the session makes room for new messages at present. One that reads the
// history does not, since it is promised that there are no gaps.
func (s *session) evicts() bool {
	return s.account.atLimit() == DropOldest && !s.connected && s.expiry > 0 && s.bookmark == nil
}

// mustStay reports whether a delivery is exempt from eviction. The client may hold the packet
// identifier of an offered one at QoS 2, and would take the next message with it for a repeat.
func (q *queue) mustStay(number uint64, p *pending) bool {
	return p.received || p.qos == 2 && number < q.offered || p.replayed || p.body.message.Direct
}

// replaceOldest queues a delivery instead of a full session's oldest ones, if it can.
func (m *Machine) replaceOldest(s *session, p pending) bool {
	q := &s.queue
	size := p.body.message.size() + p.ownBytes()
	if !s.evicts() || p.qos == 0 || p.body.message.Direct || int64(size) > m.limits.QueueBytes {
		return false
	}
	if !m.mayTryEviction(s) {
		return false
	}

	e := newEviction(s.account, p.body, p.ownBytes(), q.ordinary().missingFor(m.queueLimit(), size))
	oldest := m.oldestDeliveries(q, &e)
	if len(oldest) == 0 || !m.fitsAfter(&e, m.waitingPools) {
		m.noteEviction(s, e.spared+len(oldest), false)
		return false
	}
	m.noteEviction(s, e.spared, true)

	m.meter.count(len(oldest), effectPrice)
	m.meter.countRehash(s.cost())
	for _, old := range oldest {
		m.loseDelivery(loss.SessionEvicted, s, &old.pending)
		m.complete(q, old.number)
	}
	q.compactThrough(oldest[len(oldest)-1].number)

	p.room = inPool
	m.enqueue(s, m.takeNumbers(s, 1), p)
	return true
}

// oldestDeliveries adds deliveries to the eviction until they are enough, and returns them.
func (m *Machine) oldestDeliveries(q *queue, e *eviction) (oldest []numbered) {
	for number, p := range q.from(0) {
		if e.enough() || e.spared > maxSpared {
			break
		}

		m.meter.count(1, stepPrice)
		if q.mustStay(number, p) {
			e.spared++
			continue
		}
		e.add(p.body, p.room, p.ownBytes(), p.body.message.size()+p.ownBytes())
		oldest = append(oldest, numbered{number, *p})
	}
	return oldest
}

// replaceOldestInGroup is replaceOldest for the next member of a shared subscription that can do it.
func (m *Machine) replaceOldestInGroup(g *group, b *body) bool {
	if m.keyed(g) {
		return m.replaceOldestByKey(g, b)
	}

	for i := range g.members {
		at := (g.next + i) % len(g.members)
		to := g.members[at]
		if to.session.evicts() && m.replaceOldest(to.session, g.deliveryTo(to, b)) {
			m.groups.setNext(g, at+1)
			return true
		}
	}
	return false
}

// evictJobs removes a full queue's oldest unassigned jobs, if that makes room for the message.
func (m *Machine) evictJobs(q *workQueue, b *body) bool {
	size := b.message.size()
	if q.policy != DropOldest || int64(size) > q.Bytes || !m.mayTryEviction(q) {
		return false
	}

	e := newEviction(q.account, b, jobOverhead, q.live.held().missingFor(q.limit(), size))
	oldest := m.oldestJobs(&q.live, &e)
	if !m.fitsAfter(&e, m.waitingPools) || !m.fitsAfter(&e, m.jobPools) {
		m.noteEviction(q, len(oldest)*int(jobPrice/stepPrice), false)
		return false
	}

	for _, j := range oldest {
		m.removeJob(j)
		m.dropJob(q, loss.QueueEvicted)
	}
	return true
}

// oldestJobs adds unassigned jobs to the eviction until they are enough, and returns them.
func (m *Machine) oldestJobs(l *lane, e *eviction) (oldest []*job) {
	heapOf := func(j *job) *container.Heap[*job] {
		if j.rests() {
			return &l.resting
		}
		return &l.waiting
	}

	// A heap shows only its first item, so take the jobs out and put them back.
	for j := l.oldestUnassigned(); j != nil && !e.enough(); j = l.oldestUnassigned() {
		heapOf(j).Remove(0)
		e.add(j.body, j.room, jobOverhead, j.body.message.size())
		oldest = append(oldest, j)
	}
	for _, j := range oldest {
		heapOf(j).Push(j)
	}

	m.meter.count(len(oldest), jobPrice)
	return oldest
}
