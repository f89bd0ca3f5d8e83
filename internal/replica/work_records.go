package replica

import (
	"encoding/binary"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

func (q *workQueue) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindWorkQueue)
	return append(dst, q.live.name...)
}

func (q *workQueue) AppendValue(dst []byte) []byte {
	dst = record.AppendAuthors(dst, q.author)
	dst = account.AppendHolder(dst, q.account)
	dst = codec.AppendString(dst, q.live.name)
	dst = codec.AppendString(dst, q.filter)
	dst = q.WithoutDefaultTimes().AppendTo(dst)
	dst = codec.AppendNumbers(dst,
		q.serial,
		q.dropped,
		uint64(q.idleSince),
	)
	if q.policy != command.DropNew {
		dst = append(dst, byte(q.policy))
	}
	return dst
}

func (l *loader) workQueue() record.Record {
	var author record.Author
	l.Authors(&author)

	m := l.machine
	holder := account.ReadHolder(&l.Reader)
	c := l.QueueDefinition()

	l.Require(level.Queues)
	l.Check(len(m.work.byName) < m.step.Limits.WorkQueues, "too many queues")
	l.Check(c.Filter != "", "a queue has no filter")
	l.Check(m.work.byName[c.Name] == nil, "two queues have the same name")
	if l.Err != nil {
		return nil
	}

	q := m.addQueue(c.Name, c.Filter, c.Settings, m.accounts.Of(holder))
	q.author = author
	q.serial = l.Uvarint()
	q.dropped = l.Uvarint()
	m.work.watchIdle(q, l.Time())
	m.work.setPolicy(q, l.Policy())
	l.Check(q.policy != command.RefuseNew || holder.Kind == account.OperatorHolder,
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
	workerStopping
)

func (w *worker) AppendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, record.KindWorker, w.session)
	return append(dst, w.lane.name...)
}

func (w *worker) AppendValue(dst []byte) []byte {
	dst = codec.AppendString(dst, w.lane.name)
	dst = codec.AppendNumbers(dst, w.session.createdAt, w.servedAt)
	return w.append(dst)
}

func (t *workerTerms) append(dst []byte) []byte {
	flags := t.qos |
		codec.Bit(t.retainAsPublished, workerRetainAsPublished) |
		codec.Bit(t.order, workerOrder) |
		codec.Bit(t.sender, workerSender) |
		codec.Bit(t.details, workerDetails) |
		codec.Bit(t.anyFilter, workerAnyFilter) |
		codec.Bit(t.keepsJobs, workerKeepsJobs) |
		codec.Bit(t.stopping, workerStopping)

	dst = codec.AppendNumbers(dst, uint64(t.window), uint64(t.id))
	return append(dst, flags)
}

func (l *loader) workerTerms() workerTerms {
	t := workerTerms{window: l.Uint16()}
	t.id = l.Uint32()
	flags := l.Byte()

	t.qos = flags & 1
	t.retainAsPublished = flags&workerRetainAsPublished != 0
	t.order = flags&workerOrder != 0
	t.sender = flags&workerSender != 0
	t.details = flags&workerDetails != 0
	t.anyFilter = flags&workerAnyFilter != 0
	t.keepsJobs = flags&workerKeepsJobs != 0
	t.stopping = flags&workerStopping != 0

	if t.keepsJobs {
		l.Require(level.KeptJobs)
	}
	if t.stopping {
		l.Require(level.StoppingWorkers)
		l.Check(t.keepsJobs, "a stopping worker does not keep its jobs")
	}
	if t.details || t.anyFilter {
		l.Require(level.JobDetails)
	}
	l.Check(!t.sender || l.machine.step.Level >= level.Senders, "senders are not supported at this machine level")
	l.Check(t.window > 0, "a queue's subscriber has a window of 0")
	l.Check(t.id <= command.MaxSubscriptionID, "subscription identifier too large")
	return t
}

func (l *loader) worker() record.Record {
	w := &worker{
		lane:        l.lane(),
		session:     l.sessionRef(),
		servedAt:    l.Uvarint(),
		workerTerms: l.workerTerms(),
	}
	if l.Err != nil {
		return nil // the lane may be nil
	}

	l.Check(w.servedAt <= w.lane.queue.serial, "a queue's subscriber has a turn that was never assigned")
	l.Check(w.lane.queue.idleSince == 0, "an idle queue has a subscriber")
	if l.Err != nil {
		return nil
	}

	l.machine.addWorker(w)
	l.machine.work.updateReady(w)
	return w
}

// The flags of a job's record. They share a byte with job.deadReason.
const (
	jobBlamed   = 1 << 4
	jobIsolated = 1 << 5
	jobKept     = 1 << 6
	jobReserved = 1 << 7 // the job is in the reserve
)

func (j *job) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindJob)
	dst = codec.AppendString(dst, j.lane.name)
	return binary.BigEndian.AppendUint64(dst, j.serial)
}

func (j *job) AppendValue(dst []byte) []byte {
	dst = codec.AppendString(dst, j.lane.name)
	dst = codec.AppendNumbers(dst,
		j.serial,
		j.body.id,
		uint64(j.failures),
	)

	flags := byte(j.deadReason) |
		codec.Bit(j.room == inReserve, jobReserved) |
		codec.Bit(j.isKept(), jobKept) |
		codec.Bit(j.isolated, jobIsolated) |
		codec.Bit(j.blame != nil, jobBlamed)
	if flags != 0 || j.retry != nil { // a leading 0 marks these fields, since createdAt is never 0
		dst = append(dst, 0, flags)
		dst = j.blame.append(dst)
		dst = j.retry.append(dst)
	}
	if j.holder != nil {
		dst = codec.AppendNumbers(dst, j.holder.createdAt, j.number)
	}
	return dst
}

// append appends nothing if b is nil.
func (b *blame) append(dst []byte) []byte {
	if b == nil {
		return dst
	}
	return codec.AppendNumbers(dst, uint64(b.pardons), uint64(b.spare), uint64(b.until))
}

func (l *loader) blame(j *job) *blame {
	l.Require(level.ShortIsolation)

	b := &blame{job: j}
	b.pardons = uint8(l.Count(uint64(len(isolationSeconds))))
	b.spare = l.Uint32()
	b.until = l.Time()

	l.Check(j.lane == &j.lane.queue.live, "a dead letter is blamed")
	l.Check(j.isolated == (b.until > 0), "a job's isolation does not agree with its end")
	return b
}

// append appends the number of rejecters, which is 0 if r is nil, and then the fields.
func (r *retry) append(dst []byte) []byte {
	if r == nil {
		return append(dst, 0)
	}

	dst = codec.AppendNumbers(dst, uint64(len(r.rejecters)))
	for _, client := range r.rejecters {
		dst = codec.AppendNumbers(dst, uint64(client))
	}
	dst = codec.AppendNumbers(dst, uint64(r.until))
	dst = append(dst, codec.Bit(r.rested, 1))
	if k := r.kept; k != nil {
		dst = codec.AppendNumbers(dst, uint64(k.worker.user), uint64(k.worker.client))
	}
	return dst
}

// jobExtras reads a job's room and what it remembers of its failures, if its record has these.
func (l *loader) jobExtras(j *job) {
	if !l.More() || l.Rest[0] != 0 {
		return
	}
	l.Byte()
	l.Require(level.RestingJobs)

	flags := l.Byte()
	if flags&jobReserved != 0 {
		j.room = inReserve
	}
	j.isolated = flags&jobIsolated != 0
	if j.isolated {
		l.Require(level.IsolatedJobs)
		l.Check(j.lane == &j.lane.queue.live, "a dead letter is isolated")
	}

	if flags&jobBlamed != 0 {
		j.blame = l.blame(j)
	} else {
		l.Check(!j.isolated || l.machine.step.Level < level.ShortIsolation, "a job is isolated without an end")
	}

	j.deadReason = command.Failure(flags &^ (jobReserved | jobKept | jobIsolated | jobBlamed))
	l.Check(j.deadReason < command.FailureEnd, "a dead letter has an unknown reason")
	l.Check(j.deadReason == 0 || j.lane == &j.lane.queue.dead, "a job that is no dead letter has the reason of one")

	rejecters := l.Count(maxRejecters)
	kept := flags&jobKept != 0
	if rejecters == 0 && !kept || l.Err != nil {
		return
	}

	r := &retry{job: j}
	for range rejecters {
		client := fingerprint(l.Uvarint())
		l.Check(!slices.Contains(r.rejecters, client), "a job names a rejecter twice")
		r.rejecters = append(r.rejecters, client)
	}
	r.until = l.Time()
	r.rested = l.Bool()
	if kept {
		l.Require(level.KeptJobs)
		l.Check(r.until != 0, "a kept job does not rest")
		r.kept = &keptJob{job: j, worker: workerID{fingerprint(l.Uvarint()), fingerprint(l.Uvarint())}}
	}

	l.Check(r.until >= 0, "a job's rest ends at a negative time")
	j.retry = r
}

func (l *loader) job() record.Record {
	m := l.machine
	in := l.lane()
	serial := l.Uvarint()
	b := l.bodies[l.Uvarint()]
	if !l.Check(b != nil && b.IsRecorded(), "a job refers to a missing message") {
		return nil
	}

	j := &job{lane: in, serial: serial, body: b, failures: l.Uint32()}
	l.jobExtras(j)

	endsIsolation := j.isolated && j.blame != nil
	l.Check(!endsIsolation || !j.rests(), "a resting job is isolated")
	l.Check(b.sender == nil, "a job refers to a direct message")
	l.Check(serial <= in.queue.serial, "a job's number was never assigned")
	l.checkRoom(b, j.room, jobOverhead)
	if l.Err != nil {
		return nil
	}

	l.unused -= limit.OneIf(b.uses == 0)
	m.addJob(j)
	if endsIsolation {
		m.work.isolations.Push(j.blame)
	}
	if len(l.Rest) == 0 {
		m.work.queueJob(j)
		return j
	}

	s := l.sessionRef()
	number := l.Uvarint()
	if l.Err != nil {
		return nil
	}

	l.Check(!j.rests(), "a resting job is held by a session")
	l.Check(s.connected, "a job is held by a disconnected session")
	l.Check(number < s.queue.next, "a job's delivery number was never assigned")
	held := s.ensureWork().jobs
	l.Check(held[number] == nil, "two jobs have the same delivery number")
	if l.Err == nil {
		m.work.giveJob(j, s, number)
	}
	return j
}

// lane reads a name and returns that queue's lane (its jobs, or its dead letters), or nil if there
// is none.
func (l *loader) lane() *lane {
	found := l.machine.work.lane(l.LaneName())
	l.Check(found != nil, "no such queue")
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
