package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/container"
)

// job is a message in a work queue. It waits, rests, or is assigned to a connected session.
type job struct {
	record.State
	heapIndex  // see job.heap
	lane       *lane
	serial     uint64
	body       *body
	failures   uint32
	room       room
	deadReason command.Failure // the last failure of a dead letter, from level.JobDetails on
	isolated   bool            // it has to run alone; see work_isolate.go
	blame      *blame          // nil unless it was blamed for a crash; always nil below level.ShortIsolation
	retry      *retry          // nil unless it has rejecters or is kept; always nil below level.RestingJobs
	expiry     *jobExpiry      // nil if the message does not expire
	holder     *session        // the session that the job is assigned to; nil while the job waits
	number     uint64          // delivery number in that session
}

// jobOverhead is the memory that a job takes beyond DeliveryOverhead, in bytes.
const jobOverhead = 160

// Before implements container.Item. A job that is requeued goes before newer ones.
func (j *job) Before(other *job) bool { return j.serial < other.serial }

// precedes is Before for the jobs of all queues.
func (j *job) precedes(other *job) bool {
	return cmp.Or(cmp.Compare(j.serial, other.serial), strings.Compare(j.lane.name, other.lane.name)) < 0
}

func (j *job) expired(now int64) bool { return j.expiry != nil && j.expiry.at <= now }

// heap returns the heap that has the job while it is not assigned.
func (j *job) heap() *container.Heap[*job] {
	switch {
	case j.rests():
		return &j.lane.resting
	case j.isolated:
		return &j.lane.isolated
	default:
		return &j.lane.waiting
	}
}

type jobExpiry struct {
	heapIndex // in work.expiring
	job       *job
	at        int64
}

// Before implements container.Item. The order of equal times does not matter.
func (e *jobExpiry) Before(other *jobExpiry) bool { return e.at < other.at }

// deliverToQueues adds the message of a Deliver effect to each work queue that is in the given trie
// and whose filter matches the topic. It returns the first drop.
func (m *Machine) deliverToQueues(e *effect.Effect, filters *topic.Trie[*workQueue, struct{}]) effect.JobDrop {
	w := &m.work
	filters.Match(e.Message.Topic, func(q *workQueue, _ struct{}) { w.matched = append(w.matched, q) })
	if len(w.matched) == 0 {
		return effect.JobDrop{}
	}

	slices.SortFunc(w.matched, (*workQueue).compareNames)
	e.Message = e.Message.Keep() // the Deliver effect and the queues share one copy
	b := m.newBody(e.Message, m.step.Time, m.step.Position())

	var first effect.JobDrop
	for _, q := range w.matched {
		drop := m.offerJob(q, b)
		first = cmp.Or(first, drop)
	}

	clear(w.matched)
	w.matched = w.matched[:0]
	return first
}

func (q *workQueue) compareNames(other *workQueue) int {
	return strings.Compare(q.live.name, other.live.name)
}

// offerJob appends a message to a queue, if the limits allow that.
func (m *Machine) offerJob(q *workQueue, b *body) effect.JobDrop {
	m.work.touchForJob(q)

	in, why := m.roomForJob(q, b)
	if in == noRoom && why == loss.QueueFull && m.evictJobs(q, b) {
		in = inPool
	}
	if in == noRoom {
		m.work.dropJob(q, why)
		m.work.losePatience(&q.live)
		return effect.JobDrop{Happened: true, Reason: why}
	}

	m.appendJob(&q.live, b, in)
	return effect.JobDrop{}
}

// touchForJob marks a queue that takes or drops a job as changed, and counts that.
func (all *work) touchForJob(q *workQueue) {
	all.step.Meter.Count(1, limit.JobPrice)
	all.step.Meter.CountRehash(len(q.filter))
	all.step.Changes.Touch(q)
}

// roomForJob returns where the limits and shares allow a new job, or noRoom and the reason.
func (m *Machine) roomForJob(q *workQueue, b *body) (in room, why loss.Reason) {
	refuses := q.policy == command.RefuseNew
	switch over := m.exceedsJobs(q.account, b, 1, jobOverhead); {
	case !refuses && !q.live.hasRoom(b.message.Size()):
		return noRoom, loss.QueueFull
	case !m.waiting.roomInAll(b, jobOverhead, m.step.DeliveryOverhead()):
		why = loss.ClusterFull
	case !over.Found():
		return inPool, 0
	case refuses && m.work.admitted && over.Reason == loss.MemoryFull:
		// Retaining the message has taken the memory since, and it is too late to refuse.
		return inPool, 0
	default:
		why = over.Reason
	}

	// A queue that refuses gets here with messages that cannot be refused, such as wills.
	qualifies := refuses || len(q.live.connected) > 0
	if qualifies && m.waiting.roomInReserve(q.account, q.reserved, b, jobOverhead) {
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

func (l *lane) held() limit.Tally       { return limit.Tally{Count: l.jobs, Bytes: l.bytes} }
func (q *workQueue) limit() limit.Tally { return limit.Tally{Count: int(q.Messages), Bytes: q.Bytes} }

// hasRoom reports whether the queue's limits allow one more job of that size in the lane.
func (l *lane) hasRoom(size int) bool { return l.held().HasRoom(l.queue.limit(), size) }

// dropJob counts a message for which a queue has no room.
func (all *work) dropJob(q *workQueue, why loss.Reason) {
	q.dropped++
	all.step.Counts.WorkDropped++
	owner := q.live.owner()
	if why == loss.ShareFull || why == loss.QuotaFull {
		owner.User = q.account.String()
	}
	all.step.Lose(why, owner, 1)
}

// addJob counts a new job. The caller must pass it to queueJob or giveJob.
func (m *Machine) addJob(j *job) {
	b := j.body
	if b.message.HasExpiry {
		j.expiry = &jobExpiry{job: j, at: b.message.Deadline(b.time)}
	}
	m.retained.addUse(&pending{body: b})
	m.work.countJob(j, 1)
}

func (m *Machine) removeJob(j *job) {
	m.work.detachJob(j)
	m.work.countJob(j, -1)
	m.retained.removeUse(&pending{body: j.body})
	m.step.Changes.Drop(j)
}

func (m *Machine) expireJob(j *job) {
	m.removeJob(j)
	m.step.Counts.QueueExpired++
	m.step.Lose(loss.MessageExpired, j.lane.owner(), 1)
}

// countJob updates the counts for a job that is added (sign 1) or removed (sign -1).
func (all *work) countJob(j *job, sign int) {
	j.lane.jobs += sign
	j.lane.bytes += int64(sign * j.body.message.Size())
	all.updateRefusing(j.lane.queue)
	all.waiting.count(j.body, j.room, jobOverhead, sign)
	all.chargeJob(j, sign)
	if j.lane == &j.lane.queue.dead {
		all.step.Counts.WorkDead += sign
	} else {
		all.step.Counts.WorkMessages += sign
	}
}

// queueJob adds a job to the waiting or resting jobs of its lane.
func (all *work) queueJob(j *job) {
	j.heap().Push(j)
	if j.rests() {
		all.resting.Push(j.retry)
	}
	if j.isKept() {
		j.lane.addKept(j.retry.kept)
	}

	if j.expiry != nil {
		all.expiring.Push(j.expiry)
	}
	all.step.Changes.Touch(j)
	all.wake(j.lane)
}

// unqueueJob undoes queueJob, and ends the job's rest.
func (all *work) unqueueJob(j *job) {
	removeFromHeap(j.heap(), j.heapIndex)
	if j.rests() {
		all.step.Meter.Count(1, limit.JobPrice)
		removeFromHeap(&all.resting, j.retry.heapIndex)
		j.endRest()
	} else if j.isolated {
		all.wake(j.lane) // a worker may have been spared for it
	}

	if j.expiry != nil {
		removeFromHeap(&all.expiring, j.expiry.heapIndex)
	}
}

func (all *work) giveJob(j *job, s *session, number uint64) {
	j.holder, j.number = s, number
	j.lane.assigned[j] = struct{}{}
	s.ensureWork().jobs[number] = j
	s.work.countLoad(j, 1)
	all.step.Changes.Touch(j)
	all.updateReady(j.lane.workers[s])
}

// detachJob removes a job from the waiting or resting jobs, or from the session that has it.
func (all *work) detachJob(j *job) {
	all.step.Meter.Count(1, limit.JobPrice)
	all.endIsolation(j)

	s, l := j.holder, j.lane
	if s == nil {
		all.unqueueJob(j)
		return
	}
	delete(l.assigned, j)
	delete(s.work.jobs, j.number)
	s.work.countLoad(j, -1)
	j.holder, j.number = nil, 0
	all.updateReady(l.workers[s])
}

// clearLane removes all jobs of a lane.
func (m *Machine) clearLane(l *lane, why loss.Reason) {
	m.step.Lose(why, l.owner(), uint64(l.jobs))
	for _, jobs := range l.unassigned() {
		for len(*jobs) > 0 {
			m.removeJob((*jobs)[len(*jobs)-1])
		}
	}
	for j := range l.assigned {
		m.removeJob(j)
	}
}

// requeue makes an assigned or resting job wait again, unless it has expired.
func (m *Machine) requeue(j *job) {
	if j.expired(m.step.Time) {
		m.expireJob(j)
		return
	}
	m.work.detachJob(j)
	m.work.queueJob(j)
	m.work.beginIsolation(j)
}

func (m *Machine) acknowledgeJobs(s *session, a *command.Ack) {
	for _, number := range a.Refused {
		m.failJob(s, number, command.JobRejected)
	}
	for _, number := range a.Done {
		if j := s.work.jobs[number]; j != nil {
			m.removeJob(j)
			m.step.Counts.WorkDone++
		}
	}
}

// wake schedules a lane for assignJobs if it has both waiting jobs and ready workers.
func (all *work) wake(l *lane) {
	if len(l.waiting)+len(l.isolated) > 0 && l.anyReady() {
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
func (all *work) assignJobs(res *effect.Result) {
	slices.SortFunc(all.due, func(a, b *lane) int { return strings.Compare(a.name, b.name) })
	for _, l := range all.due {
		all.assignKept(l, res)
		all.assignIsolated(l, res)
		all.assignWaiting(l, res)
	}
	all.clearDue()
}

func (all *work) assignWaiting(l *lane, res *effect.Result) {
	if spared := l.sparedWorker(); spared != nil {
		removeFromHeap(&l.busy, spared.heapIndex)
		defer l.busy.Push(spared)
	}

	for len(l.waiting) > 0 && l.anyReady() {
		all.assignOrRest(l.waiting[0], res)
	}
}

// assignOrRest takes a job from the waiting ones. Some worker must be ready for it.
func (all *work) assignOrRest(j *job, res *effect.Result) {
	if w := all.workerFor(j); w != nil {
		all.assign(j, w, res)
	} else {
		all.rest(j, firstRest, longestRest)
	}
}

func (all *work) clearDue() {
	for _, l := range all.due {
		l.due = false
	}
	clear(all.due)
	all.due = all.due[:0]
}

func (all *work) assign(j *job, w *worker, res *effect.Result) {
	all.step.Meter.Count(1, limit.EffectPrice)
	all.step.Meter.Count(j.body.message.Size(), limit.BytePrice)

	s, msg := w.session, j.body.message
	all.detachJob(j)
	all.moveToBack(w)
	all.giveJob(j, s, all.waiting.takeNumbers(s, 1))
	all.beginIsolation(j)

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

	if len(res.Effects) >= all.step.LooseEffects {
		res.PackDelivery(effect.PackedJobs, s.recipient(), &s.match.recipient, d)
		return
	}
	res.Effects = append(res.Effects, effect.Effect{Kind: effect.Assign, Conn: s.conn, ClientID: s.client, Delivery: d})
}
