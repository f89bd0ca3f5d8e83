package replica

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// job is a message in a work queue. It waits, rests, or is assigned to a connected session.
type job struct {
	recordState
	heapIndex  // in lane.waiting or lane.resting
	lane       *lane
	serial     uint64
	body       *body
	failures   uint32
	room       room
	deadReason Failure    // the last failure of a dead letter, from level.JobDetails on
	retry      *retry     // nil unless it has rejecters or is kept; always nil below level.RestingJobs
	expiry     *jobExpiry // nil if the message does not expire
	holder     *session   // the session that the job is assigned to; nil while the job waits
	number     uint64     // delivery number in that session
}

// jobOverhead is the memory that a job takes beyond deliveryOverhead, in bytes.
const jobOverhead = 160

// Before implements container.Item. A job that is requeued goes before newer ones.
func (j *job) Before(other *job) bool { return j.serial < other.serial }

func (j *job) expired(now int64) bool { return j.expiry != nil && j.expiry.at <= now }

type jobExpiry struct {
	heapIndex // in work.expiring
	job       *job
	at        int64
}

// Before implements container.Item. The order of equal times does not matter.
func (e *jobExpiry) Before(other *jobExpiry) bool { return e.at < other.at }

// deliverToQueues adds the message of a Deliver effect to each work queue that is in the given trie
// and whose filter matches the topic.
func (m *Machine) deliverToQueues(e *Effect, filters *topic.Trie[*workQueue, struct{}]) {
	w := &m.work
	filters.Match(e.Message.Topic, func(q *workQueue, _ struct{}) { w.matched = append(w.matched, q) })
	if len(w.matched) == 0 {
		return
	}
	slices.SortFunc(w.matched, (*workQueue).compareNames)
	e.Message = e.Message.Keep() // the Deliver effect and the queues share one copy
	b := m.newBody(e.Message, m.time, m.position())
	for _, q := range w.matched {
		m.offerJob(q, b)
	}
	clear(w.matched)
	w.matched = w.matched[:0]
}

func (q *workQueue) compareNames(other *workQueue) int {
	return strings.Compare(q.live.name, other.live.name)
}

// offerJob appends a message to a queue, if the limits allow that.
func (m *Machine) offerJob(q *workQueue, b *body) {
	m.touchForJob(q)

	in, why := m.roomForJob(q, b)
	if in == noRoom && why == loss.QueueFull && m.evictJobs(q, b) {
		in = inPool
	}
	if in == noRoom {
		m.dropJob(q, why)
		return
	}
	m.appendJob(&q.live, b, in)
}

// touchForJob marks a queue that takes or drops a job as changed, and counts that.
func (m *Machine) touchForJob(q *workQueue) {
	m.meter.count(1, jobPrice)
	m.meter.countRehash(len(q.filter))
	m.changes.touch(q)
}

// roomForJob returns where the limits and shares allow a new job, or noRoom and the reason.
func (m *Machine) roomForJob(q *workQueue, b *body) (in room, why loss.Reason) {
	refuses := q.policy == RefuseNew
	switch over := m.exceedsJobs(q.account, b, 1, jobOverhead); {
	case !refuses && !q.live.hasRoom(b.message.size()):
		return noRoom, loss.QueueFull
	case !m.roomInAll(b, jobOverhead, m.overhead()):
		why = loss.ClusterFull
	case !over.found():
		return inPool, 0
	case refuses && m.work.admitted && over.reason == loss.MemoryFull:
		// Retaining the message has taken the memory since, and it is too late to refuse.
		return inPool, 0
	default:
		why = over.reason
	}

	// A queue that refuses gets here with messages that cannot be refused, such as wills.
	qualifies := refuses || len(q.live.connected) > 0
	if qualifies && m.roomInReserve(q.account, q.reserved, b, jobOverhead) {
		return inReserve, 0
	}
	return noRoom, why
}

// appendJob adds a job at the back of a lane. The caller marks the queue as changed.
func (m *Machine) appendJob(l *lane, b *body, in room) *job {
	l.queue.serial++
	j := &job{lane: l, serial: l.queue.serial, body: b, room: in}
	m.addJob(j)
	m.work.queueJob(j)
	return j
}

func (l *lane) held() tally       { return tally{l.jobs, l.bytes} }
func (q *workQueue) limit() tally { return tally{int(q.Messages), q.Bytes} }

// hasRoom reports whether the queue's limits allow one more job of that size in the lane.
func (l *lane) hasRoom(size int) bool { return l.held().hasRoom(l.queue.limit(), size) }

// dropJob counts a message for which a queue has no room.
func (m *Machine) dropJob(q *workQueue, why loss.Reason) {
	q.dropped++
	m.counts.WorkDropped++
	owner := q.live.owner()
	if why == loss.ShareFull || why == loss.QuotaFull {
		owner.User = q.account.String()
	}
	m.lose(why, owner, 1)
}

// addJob counts a new job. The caller must pass it to queueJob or giveJob.
func (m *Machine) addJob(j *job) {
	b := j.body
	if b.message.HasExpiry {
		j.expiry = &jobExpiry{job: j, at: b.message.deadline(b.time)}
	}
	m.addUse(&pending{body: b})
	m.countJob(j, 1)
}

func (m *Machine) removeJob(j *job) {
	m.detachJob(j)
	m.countJob(j, -1)
	m.removeUse(&pending{body: j.body})
	m.changes.drop(j)
}

func (m *Machine) expireJob(j *job) {
	m.removeJob(j)
	m.counts.QueueExpired++
	m.lose(loss.MessageExpired, j.lane.owner(), 1)
}

// countJob updates the counts for a job that is added (sign 1) or removed (sign -1).
func (m *Machine) countJob(j *job, sign int) {
	j.lane.jobs += sign
	j.lane.bytes += int64(sign * j.body.message.size())
	m.updateRefusing(j.lane.queue)
	m.countWaiting(j.body, j.room, jobOverhead, sign)
	m.chargeJob(j, sign)
	if j.lane == &j.lane.queue.dead {
		m.counts.WorkDead += sign
	} else {
		m.counts.WorkMessages += sign
	}
}

// queueJob adds a job to the waiting or resting jobs of its lane.
func (all *work) queueJob(j *job) {
	if j.rests() {
		j.lane.resting.Push(j)
		all.resting.Push(j.retry)
	} else {
		j.lane.waiting.Push(j)
	}
	if j.isKept() {
		j.lane.addKept(j.retry.kept)
	}

	if j.expiry != nil {
		all.expiring.Push(j.expiry)
	}
	all.changes.touch(j)
	all.wake(j.lane)
}

// unqueueJob undoes queueJob, and ends the job's rest.
func (all *work) unqueueJob(j *job) {
	if j.rests() {
		all.meter.count(1, jobPrice)
		removeFromHeap(&j.lane.resting, j.heapIndex)
		removeFromHeap(&all.resting, j.retry.heapIndex)
		j.endRest()
	} else {
		removeFromHeap(&j.lane.waiting, j.heapIndex)
	}

	if j.expiry != nil {
		removeFromHeap(&all.expiring, j.expiry.heapIndex)
	}
}

func (m *Machine) giveJob(j *job, s *session, number uint64) {
	j.holder, j.number = s, number
	j.lane.assigned[j] = struct{}{}
	s.ensureWork().jobs[number] = j
	s.work.load[j.lane]++
	m.changes.touch(j)
	m.work.updateReady(j.lane.workers[s])
}

// detachJob removes a job from the waiting or resting jobs, or from the session that has it.
func (m *Machine) detachJob(j *job) {
	m.meter.count(1, jobPrice)

	s, l := j.holder, j.lane
	if s == nil {
		m.work.unqueueJob(j)
		return
	}
	delete(l.assigned, j)
	delete(s.work.jobs, j.number)
	s.work.load[l]--
	if s.work.load[l] == 0 {
		delete(s.work.load, l)
	}
	j.holder, j.number = nil, 0
	m.work.updateReady(l.workers[s])
}

// clearLane removes all jobs of a lane.
func (m *Machine) clearLane(l *lane, why loss.Reason) {
	m.lose(why, l.owner(), uint64(l.jobs))
	for len(l.waiting) > 0 {
		m.removeJob(l.waiting[len(l.waiting)-1])
	}
	for len(l.resting) > 0 {
		m.removeJob(l.resting[len(l.resting)-1])
	}
	for j := range l.assigned {
		m.removeJob(j)
	}
}

// requeue makes an assigned or resting job wait again, unless it has expired.
func (m *Machine) requeue(j *job) {
	if j.expired(m.time) {
		m.expireJob(j)
		return
	}
	m.detachJob(j)
	m.work.queueJob(j)
}

func (m *Machine) acknowledgeJobs(s *session, a *Ack) {
	for _, number := range a.Refused {
		m.failJob(s, number, JobRejected)
	}
	for _, number := range a.Done {
		if j := s.work.jobs[number]; j != nil {
			m.removeJob(j)
			m.counts.WorkDone++
		}
	}
}

// wake schedules a lane for assignJobs if it has both waiting jobs and ready workers.
func (all *work) wake(l *lane) {
	if len(l.waiting) > 0 && len(l.ready) > 0 {
		all.markDue(l)
	}
}

func (all *work) markDue(l *lane) {
	if !l.due {
		l.due, all.due = true, append(all.due, l)
	}
}

// assignJobs runs at the end of a transaction. It gives waiting jobs to the workers that can take
// them, in round-robin order.
func (m *Machine) assignJobs(res *Result) {
	slices.SortFunc(m.work.due, func(a, b *lane) int { return strings.Compare(a.name, b.name) })
	for _, l := range m.work.due {
		m.assignKept(l, res)
		for len(l.waiting) > 0 && len(l.ready) > 0 {
			j := l.waiting[0]
			if w := m.work.workerFor(j); w != nil {
				m.assign(j, w, res)
			} else {
				m.rest(j, firstRest, longestRest)
			}
		}
		l.due = false
	}
	clear(m.work.due)
	m.work.due = m.work.due[:0]
}

func (m *Machine) assign(j *job, w *worker, res *Result) {
	m.meter.count(1, effectPrice)
	m.meter.count(j.body.message.size(), bytePrice)

	s, msg := w.session, j.body.message
	m.detachJob(j)
	m.moveToBack(w)
	m.giveJob(j, s, m.takeNumbers(s, 1))
	p := pending{
		body:   j.body,
		via:    w.via(""),
		qos:    min(w.qos, msg.QoS),
		retain: w.retainAsPublished && msg.Retain,
		order:  w.order,
		sender: w.sender,
	}
	d := p.delivery(j.number)
	d.Queue = j.lane.name
	if w.details {
		d.Attempt = j.failures + 1
		d.DeadReason = j.deadReason
	}

	if len(res.Effects) >= m.looseEffects {
		res.packDelivery(PackedJobs, s, d)
		return
	}
	res.Effects = append(res.Effects, Effect{Kind: Assign, Conn: s.conn, ClientID: s.client, Delivery: d})
}
