package replica

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/share"
)

// A delivery (a message queued for a session) is charged to the session's user, a job (a message in
// a work queue) to the queue's owner, and a direct message ($to/) to its sender. A fixed overhead
// is charged for every delivery or job. The message itself is charged once per account, however
// many of its sessions and queues wait for it.

// claims counts, for each account, the deliveries and jobs of one message. Most messages have only
// one account, which needs no map.
type claims struct {
	first  *account // nil if count is 0
	others map[*account]int32
	count  int32 // number of deliveries and jobs of the account in the field first
	peak   int32 // of the map others, for container.Delete
}

func (c *claims) has(a *account) bool { return c.first == a || c.others[a] > 0 }

// of returns the number of the account's deliveries and jobs.
func (c *claims) of(a *account) int32 {
	if c.first == a {
		return c.count
	}
	return c.others[a]
}

// add counts one more (sign 1) or one fewer (sign -1) delivery or job for the account. It reports
// whether it has added the account's first delivery or job of this message, or removed the last.
func (c *claims) add(a *account, sign int) (only bool) {
	if c.first == nil && c.others[a] == 0 {
		c.first = a
	}
	if c.first == a {
		c.count += int32(sign)
		if c.count == 0 {
			c.first = nil
		}
		return int(c.count) == max(sign, 0)
	}
	if c.others == nil {
		c.others = map[*account]int32{}
	}
	c.others[a] += int32(sign)
	if sign > 0 {
		return c.others[a] == 1
	}
	if c.others[a] > 0 {
		return false
	}
	c.others = container.Delete(c.others, a, &c.peak)
	if len(c.others) == 0 { // the message may stay queued for days
		c.others, c.peak = nil, 0
	}
	return true
}

// payer returns the account that is charged for a delivery of the queued message b, and the pool
// that counts such deliveries. The pool with the next higher number counts their bytes.
func (b *body) payer(recipient *account) (*account, Pool) {
	if b.sender != nil {
		return b.sender, PoolDirect
	}
	return recipient, PoolWaiting
}

// chargeFor returns the bytes that one more delivery or job of the message adds to an account.
func (b *body) chargeFor(a *account, own int) int {
	return own + deliveryOverhead + oneIf(!b.claims.has(a))*b.message.size()
}

// chargeWaiting counts a delivery or job that is added (sign 1) or removed (sign -1). The argument
// own is its size without the message.
func (m *Machine) chargeWaiting(recipient *account, b *body, in room, own, sign int) {
	a, p := b.payer(recipient)
	if in == inReserve {
		a.reserved.add(own+deliveryOverhead+b.message.size(), sign)
	}

	if b.claims.add(a, sign) {
		own += b.message.size()
	}
	a.add(p, sign)
	a.add(p+1, sign*(own+deliveryOverhead))
	if b.sender != nil {
		m.accounts.removeIfUnused(a)
	}
}

// waitingPools returns the size and usage of the pools that Limits.Queued and
// Limits.QueuedBytes bound.
func (m *Machine) waitingPools() (count, bytes share.Pool) {
	bytes = bytePool(m.limits.QueuedBytes, m.counts.QueuedBytes)
	bytes.Used += int64(m.counts.Queued) * deliveryOverhead
	return countPool(m.limits.Queued, m.counts.Queued), bytes
}

// jobPools returns the part of waitingPools that work queues may use. It leaves out what heavy users
// must leave free, so some room always remains for sessions, even those of the same user.
func (m *Machine) jobPools() (count, bytes share.Pool) {
	count, bytes = m.waitingPools()
	return countPool(int(count.Size-count.Reserve), m.work.pooled.count),
		share.Of(bytes.Size-bytes.Reserve, m.work.pooled.bytes)
}

// staysLoadable reports whether Load would accept that many more bytes of waiting messages, not
// counting deliveryOverhead. A change that is exempt from the present limit must ask.
func (m *Machine) staysLoadable(more int64) bool {
	return more <= 0 || m.counts.QueuedBytes+more <= m.highest(LimitWaitingBytes)
}

// exceedsTransfer checks share and quota for deliveries that an account takes over from another.
// The pool does not grow, so it does not matter if its limit was lowered.
func (m *Machine) exceedsTransfer(a *account, charge tally) excess {
	count, bytes := m.waitingPools()
	count = countPool(int(m.highest(LimitWaiting)), int(count.Used))
	bytes = bytePool(m.highest(LimitWaitingBytes), bytes.Used)
	return cmp.Or(m.exceeds(a, PoolWaiting, count, 0, charge.count),
		m.exceedsBy(a, PoolWaitingBytes, bytes, 0, charge.bytes))
}

// exceedsWaiting checks share and quota for n more deliveries or jobs of a message. Each takes own
// bytes in addition to the message.
func (m *Machine) exceedsWaiting(recipient *account, b *body, n, own int) excess {
	a, p := b.payer(recipient)
	count, bytes := m.waitingPools()
	size, own := b.message.size(), n*(own+deliveryOverhead)
	plenty := count.Plenty(int64(n)) && bytes.Plenty(int64(size+own)) && m.memoryPool().Plenty(int64(size+own))
	if a.quota == nil && plenty {
		return excess{}
	}
	return cmp.Or(m.exceeds(a, p, count, n, n),
		m.exceeds(a, p+1, bytes, own+oneIf(b.pooled == 0)*size, own+oneIf(!b.claims.has(a))*size))
}

// exceedsDelivery checks whether one more delivery to a session would exceed a share or quota.
func (m *Machine) exceedsDelivery(s *session, b *body, own int) excess {
	if e := m.exceedsWaiting(s.account, b, 1, own); e.found() || b.sender == nil {
		return e
	}
	return m.exceedsDirect(s, b)
}

// exceedsDirect checks the share that the sender of a direct message has of the recipient's queue.
// Memory is left to the pool or the reserve that takes the message.
func (m *Machine) exceedsDirect(s *session, b *body) excess {
	direct, size := &s.queue.direct, b.message.size()
	return cmp.Or(m.exceeds(b.sender, PoolDirect, countPool(m.limits.Queue, direct.count), 1, 1),
		m.exceeds(b.sender, PoolDirectBytes, bytePool(m.limits.QueueBytes, direct.bytes), size, size).exceptMemory())
}

// exceedsJobs checks whether n more jobs of a message would exceed a share or quota.
func (m *Machine) exceedsJobs(a *account, b *body, n, own int) excess {
	count, bytes := m.jobPools()
	size, all := b.message.size(), n*(own+deliveryOverhead)
	return cmp.Or(m.exceedsWaiting(a, b, n, own), m.exceeds(a, PoolWaiting, count, n, n),
		m.exceeds(a, PoolWaitingBytes, bytes, all+oneIf(b.jobs == 0)*size, all+oneIf(!b.claims.has(a))*size))
}

// chargeJob counts a job that is added (sign 1) or removed (sign -1).
func (m *Machine) chargeJob(j *job, sign int) {
	m.meter.count(1, jobPrice)

	b := j.body
	q := j.lane.queue
	m.chargeWaiting(q.account, b, j.room, jobOverhead, sign)
	if j.room == inReserve {
		q.reserved.add(jobOverhead+b.message.size(), sign)
	} else {
		m.work.pooled.add(jobOverhead+deliveryOverhead+b.countIn(&b.jobs, sign), sign)
	}
}

// chargeQueue adds a work queue and its jobs to its owner's account (sign 1), or subtracts them
// (sign -1).
func (m *Machine) chargeQueue(q *workQueue, sign int) {
	m.meter.countFilter(q.filter)

	for _, l := range q.lanes() {
		l.eachJob(func(j *job) { m.chargeJob(j, sign) })
	}
	m.sessions.subscriptionBytes += int64(sign * SubscriptionCost(q.filter))
	q.account.add(PoolSubscriptionBytes, sign*SubscriptionCost(q.filter))
	q.account.add(PoolQueues, sign)
	m.accounts.removeIfUnused(q.account)
}

// mayCreateQueue reports whether the account's share and quota allow a new queue and its
// first member.
func (m *Machine) mayCreateQueue(a *account, filter string) bool {
	return m.allows(cmp.Or(m.exceeds(a, PoolQueues, countPool(m.limits.WorkQueues, len(m.work.byName)), 1, 1),
		m.exceedsSubscriptions(a, SubscriptionCost(filter)+workerCost)))
}
