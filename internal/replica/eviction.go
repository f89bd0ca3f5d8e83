package replica

import (
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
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
	account *account.Account
	body    *body // the new message

	missing limit.Tally // the room that the session or queue still lacks
	pool    limit.Tally // growth of the pool of waiting messages
	charged int64       // growth of the account's bytes
	spared  int         // deliveries that were passed over
}

// newEviction begins the eviction for a delivery or job that takes own bytes without its message.
func newEviction(a *account.Account, b *body, own int, missing limit.Tally) eviction {
	return eviction{
		account: a,
		body:    b,
		missing: missing,
		pool: limit.Tally{
			Count: 1,
			Bytes: int64(own + limit.DeliveryOverhead + limit.OneIf(b.pooled == 0)*b.message.Size()),
		},
		charged: int64(b.chargeFor(a, own)),
	}
}

func (e *eviction) enough() bool { return e.missing.Count <= 0 && e.missing.Bytes <= 0 }

// add counts an old delivery or job, which has that size in its session or queue.
func (e *eviction) add(b *body, in room, own, size int) {
	e.missing.Add(size, -1)

	// The message itself is freed only with its last use.
	message := limit.OneIf(b != e.body) * b.message.Size()
	e.charged -= int64(own + limit.DeliveryOverhead + limit.OneIf(b.charges.of(e.account) == 1)*message)
	if in == inPool {
		e.pool.Add(own+limit.DeliveryOverhead+limit.OneIf(b.pooled == 1)*message, -1)
	}
}

// fitsAfter reports whether the new message fits after the eviction, into its own queue and into
// the pools that the function returns.
func (all *waitingMessages) fitsAfter(e *eviction, pools func() (count, bytes share.Pool)) bool {
	count, bytes := pools()
	return e.enough() &&
		all.staysLoadable(e.pool.Bytes-int64(e.pool.Count)*limit.DeliveryOverhead) &&
		!all.accounts.Exceeds(e.account, limit.PoolWaiting, count, e.pool.Count, 0).Found() &&
		!all.accounts.ExceedsBy(e.account, limit.PoolWaitingBytes, bytes, e.pool.Bytes, e.charged).Found()
}

// evicts reports whether the session makes room for new messages at present. One that reads the
// history does not, since it is promised that there are no gaps.
func (s *session) evicts() bool {
	return s.account.AtLimit() == command.DropOldest && !s.connected && s.expiry > 0 && s.bookmark == nil
}

// mustStay reports whether a delivery is exempt from eviction. The client may hold the packet
// identifier of an offered one at QoS 2, and would take the next message with it for a repeat.
func (q *queue) mustStay(number uint64, p *pending) bool {
	return p.received || p.qos == 2 && number < q.offered || p.replayed || p.body.message.Direct
}

// replaceOldest queues a delivery instead of a full session's oldest ones, if it can.
func (m *Machine) replaceOldest(s *session, p pending) bool {
	q := &s.queue
	size := p.body.message.Size() + p.ownBytes()
	if !s.evicts() || p.qos == 0 || p.body.message.Direct || int64(size) > m.step.Limits.QueueBytes {
		return false
	}
	if !m.mayTryEviction(s) {
		return false
	}

	e := newEviction(s.account, p.body, p.ownBytes(), q.ordinary().MissingFor(m.waiting.queueLimit(), size))
	oldest := m.waiting.oldestDeliveries(q, &e)
	if len(oldest) == 0 || !m.waiting.fitsAfter(&e, m.waiting.pools) {
		m.noteEviction(s, e.spared+len(oldest), false)
		return false
	}
	m.noteEviction(s, e.spared, true)

	m.step.Meter.Count(len(oldest), limit.EffectPrice)
	m.step.Meter.CountRehash(s.cost())
	for _, old := range oldest {
		m.waiting.loseDelivery(loss.SessionEvicted, s, &old.pending)
		m.waiting.complete(q, old.number)
	}
	q.compactThrough(oldest[len(oldest)-1].number)

	p.room = inPool
	m.waiting.enqueue(s, m.waiting.takeNumbers(s, 1), p)
	return true
}

// oldestDeliveries adds deliveries to the eviction until they are enough, and returns them.
func (all *waitingMessages) oldestDeliveries(q *queue, e *eviction) (oldest []numbered) {
	for number, p := range q.from(0) {
		if e.enough() || e.spared > maxSpared {
			break
		}

		all.step.Meter.Count(1, limit.StepPrice)
		if q.mustStay(number, p) {
			e.spared++
			continue
		}
		e.add(p.body, p.room, p.ownBytes(), p.body.message.Size()+p.ownBytes())
		oldest = append(oldest, numbered{number, *p})
	}
	return oldest
}

// replaceOldestInGroup is replaceOldest for the next member of a shared subscription that can do it.
func (m *Machine) replaceOldestInGroup(g *group, b *body) bool {
	if m.groups.keyed(g) {
		return m.replaceOldestByKey(g, b)
	}

	for i := range g.members {
		at := (g.next + i) % len(g.members)
		to := g.members[at]
		if to.session.evicts() && m.replaceOldest(to.session, g.deliveryTo(to, b)) {
			m.groups.setNext(g, at+1)
			m.groups.noteHolder(g, to)
			return true
		}
	}
	return false
}

// evictJobs removes a full queue's oldest unassigned jobs, if that makes room for the message.
func (m *Machine) evictJobs(q *workQueue, b *body) bool {
	size := b.message.Size()
	if q.policy != command.DropOldest || int64(size) > q.Bytes || !m.mayTryEviction(q) {
		return false
	}

	e := newEviction(q.account, b, jobOverhead, q.live.held().MissingFor(q.limit(), size))
	oldest := m.work.oldestJobs(&q.live, &e)
	if !m.waiting.fitsAfter(&e, m.waiting.pools) || !m.waiting.fitsAfter(&e, m.work.jobPools) {
		m.noteEviction(q, len(oldest)*int(limit.JobPrice/limit.StepPrice), false)
		return false
	}

	for _, j := range oldest {
		m.removeJob(j)
		m.work.dropJob(q, loss.QueueEvicted)
	}
	return true
}

// oldestJobs adds unassigned jobs to the eviction until they are enough, and returns them.
func (all *work) oldestJobs(l *lane, e *eviction) (oldest []*job) {
	// A heap shows only its first item, so take the jobs out and put them back.
	for j := l.oldestUnassigned(); j != nil && !e.enough(); j = l.oldestUnassigned() {
		j.heap().Remove(0)
		e.add(j.body, j.room, jobOverhead, j.body.message.Size())
		oldest = append(oldest, j)
	}
	for _, j := range oldest {
		j.heap().Push(j)
	}

	all.step.Meter.Count(len(oldest), limit.JobPrice)
	return oldest
}
