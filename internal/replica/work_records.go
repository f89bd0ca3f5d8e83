package replica

import (
	"encoding/binary"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

func (q *workQueue) appendKey(dst []byte) []byte {
	dst = append(dst, recordWorkQueue)
	return append(dst, q.live.name...)
}

func (q *workQueue) appendValue(dst []byte) []byte {
	dst = appendAuthors(dst, q.author)
	dst = appendHolder(dst, q.account)
	dst = appendString(dst, q.live.name)
	dst = appendString(dst, q.filter)
	dst = q.WithoutDefaultTimes().append(dst)
	dst = appendNumbers(dst,
		q.serial,
		q.dropped,
		uint64(q.idleSince),
	)
	if q.policy != DropNew {
		dst = append(dst, byte(q.policy))
	}
	return dst
}

func (l *loader) workQueue() record {
	var author Author
	l.authors(&author)

	m := l.machine
	holder := l.holder()
	c := l.setQueue()

	l.require(level.Queues)
	l.check(len(m.work.byName) < m.limits.WorkQueues, "too many queues")
	l.check(c.Filter != "", "a queue has no filter")
	l.check(m.work.byName[c.Name] == nil, "two queues have the same name")
	if l.Err != nil {
		return nil
	}

	q := m.addQueue(c.Name, c.Filter, c.Settings, m.accounts.of(holder))
	q.author = author
	q.serial = l.Uvarint()
	q.dropped = l.Uvarint()
	m.work.watchIdle(q, l.time())
	m.setPolicy(q, l.policy())
	l.check(q.policy != RefuseNew || holder.Kind == OperatorHolder,
		"a queue refuses publishers, but does not belong to the operator")
	return q
}

// The flags of a worker's record. The lowest bit is the QoS.
const (
	workerRetainAsPublished = 1 << (iota + 1)
	workerOrder
	workerSender
	workerDetails
	workerAnyFilter
	workerKeepsJobs
	workerEnd
)

func (w *worker) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordWorker, w.session)
	return append(dst, w.lane.name...)
}

func (w *worker) appendValue(dst []byte) []byte {
	dst = appendString(dst, w.lane.name)
	dst = appendNumbers(dst, w.session.createdAt, w.servedAt)
	return w.append(dst)
}

func (t *workerTerms) append(dst []byte) []byte {
	flags := t.qos |
		bit(t.retainAsPublished, workerRetainAsPublished) |
		bit(t.order, workerOrder) |
		bit(t.sender, workerSender) |
		bit(t.details, workerDetails) |
		bit(t.anyFilter, workerAnyFilter) |
		bit(t.keepsJobs, workerKeepsJobs)

	dst = appendNumbers(dst, uint64(t.window), uint64(t.id))
	return append(dst, flags)
}

func (l *loader) workerTerms() workerTerms {
	t := workerTerms{window: l.uint16()}
	t.id = l.uint32()
	flags := l.flags(workerEnd)

	t.qos = flags & 1
	t.retainAsPublished = flags&workerRetainAsPublished != 0
	t.order = flags&workerOrder != 0
	t.sender = flags&workerSender != 0
	t.details = flags&workerDetails != 0
	t.anyFilter = flags&workerAnyFilter != 0
	t.keepsJobs = flags&workerKeepsJobs != 0

	if t.keepsJobs {
		l.require(level.KeptJobs)
	}
	if t.details || t.anyFilter {
		l.require(level.JobDetails)
	}
	l.check(!t.sender || l.machine.level >= level.Senders, "senders are not supported at this machine level")
	l.check(t.window > 0, "a queue's subscriber has a window of 0")
	l.check(t.id <= maxSubscriptionID, "subscription identifier too large")
	return t
}

func (l *loader) worker() record {
	w := &worker{
		lane:        l.lane(),
		session:     l.sessionRef(),
		servedAt:    l.Uvarint(),
		workerTerms: l.workerTerms(),
	}
	if l.Err != nil {
		return nil // the lane may be nil
	}

	l.check(w.servedAt <= w.lane.queue.serial, "a queue's subscriber has a turn that was never assigned")
	l.check(w.lane.queue.idleSince == 0, "an idle queue has a subscriber")
	if l.Err != nil {
		return nil
	}

	l.machine.addWorker(w)
	l.machine.work.updateReady(w)
	return w
}

// The flags of a job's record. They share a byte with job.deadReason.
const (
	jobKept     = 1 << 6
	jobReserved = 1 << 7 // the job is in the reserve
)

func (j *job) appendKey(dst []byte) []byte {
	dst = append(dst, recordJob)
	dst = appendString(dst, j.lane.name)
	return binary.BigEndian.AppendUint64(dst, j.serial)
}

func (j *job) appendValue(dst []byte) []byte {
	dst = appendString(dst, j.lane.name)
	dst = appendNumbers(dst,
		j.serial,
		j.body.id,
		uint64(j.failures),
	)

	flags := byte(j.deadReason) | bit(j.room == inReserve, jobReserved) | bit(j.isKept(), jobKept)
	if flags != 0 || j.retry != nil { // a leading 0 marks these fields, since createdAt is never 0
		dst = append(dst, 0, flags)
		dst = j.retry.append(dst)
	}
	if j.holder != nil {
		dst = appendNumbers(dst, j.holder.createdAt, j.number)
	}
	return dst
}

// append appends the number of rejecters, which is 0 if r is nil, and then the fields.
func (r *retry) append(dst []byte) []byte {
	if r == nil {
		return append(dst, 0)
	}

	dst = appendNumbers(dst, uint64(len(r.rejecters)))
	for _, client := range r.rejecters {
		dst = appendNumbers(dst, uint64(client))
	}
	dst = appendNumbers(dst, uint64(r.until))
	dst = append(dst, bit(r.rested, 1))
	if k := r.kept; k != nil {
		dst = appendNumbers(dst, uint64(k.worker.user), uint64(k.worker.client))
	}
	return dst
}

// jobExtras reads a job's room and what it remembers of its failures, if its record has these.
func (l *loader) jobExtras(j *job) {
	if !l.more() || l.Rest[0] != 0 {
		return
	}
	l.Byte()
	l.require(level.RestingJobs)

	flags := l.Byte()
	if flags&jobReserved != 0 {
		j.room = inReserve
	}
	j.deadReason = Failure(flags &^ (jobReserved | jobKept))
	l.check(j.deadReason < failureEnd, "a dead letter has an unknown reason")
	l.check(j.deadReason == 0 || j.lane == &j.lane.queue.dead, "a job that is no dead letter has the reason of one")

	rejecters := l.count(maxRejecters)
	kept := flags&jobKept != 0
	if rejecters == 0 && !kept || l.Err != nil {
		return
	}

	r := &retry{job: j}
	for range rejecters {
		client := fingerprint(l.Uvarint())
		l.check(!slices.Contains(r.rejecters, client), "a job names a rejecter twice")
		r.rejecters = append(r.rejecters, client)
	}
	r.until = l.time()
	r.rested = l.bool()
	if kept {
		l.require(level.KeptJobs)
		l.check(r.until != 0, "a kept job does not rest")
		r.kept = &keptJob{job: j, worker: workerID{fingerprint(l.Uvarint()), fingerprint(l.Uvarint())}}
	}

	l.check(r.until >= 0, "a job's rest ends at a negative time")
	j.retry = r
}

func (l *loader) job() record {
	m := l.machine
	in := l.lane()
	serial := l.Uvarint()
	b := l.bodies[l.Uvarint()]
	if !l.check(b != nil && b.recorded, "a job refers to a missing message") {
		return nil
	}

	j := &job{lane: in, serial: serial, body: b, failures: l.uint32()}
	l.jobExtras(j)

	l.check(b.sender == nil, "a job refers to a direct message")
	l.check(serial <= in.queue.serial, "a job's number was never assigned")
	l.checkRoom(b, j.room, jobOverhead)
	if l.Err != nil {
		return nil
	}

	l.unused -= oneIf(b.uses == 0)
	m.addJob(j)
	if len(l.Rest) == 0 {
		m.work.queueJob(j)
		return j
	}

	s := l.sessionRef()
	number := l.Uvarint()
	if l.Err != nil {
		return nil
	}

	l.check(!j.rests(), "a resting job is held by a session")
	l.check(s.connected, "a job is held by a disconnected session")
	l.check(number < s.queue.next, "a job's delivery number was never assigned")
	held := s.ensureWork().jobs
	l.check(held[number] == nil, "two jobs have the same delivery number")
	if l.Err == nil {
		m.giveJob(j, s, number)
	}
	return j
}

// lane reads a name and returns that queue's lane (its jobs, or its dead letters), or nil if there
// is none.
func (l *loader) lane() *lane {
	found := l.machine.work.lane(l.laneName())
	l.check(found != nil, "no such queue")
	return found
}

// workQueue passes all records of a work queue to the callback of EachRecord.
func (w *walk) workQueue(q *workQueue) {
	w.emit(q)
	for _, l := range q.lanes() {
		emitAll(w, l.workers)
		l.eachJob(func(j *job) {
			w.emit(j)
			w.body(j.body)
		})
	}
}
