package replica

import (
	"encoding/binary"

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
	dst = q.append(dst)
	dst = appendNumbers(dst,
		q.serial,
		q.dropped,
		uint64(q.idleSince),
	)
	if q.policy == RefuseNew {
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
	workerEnd
)

func (w *worker) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordWorker, w.session)
	return append(dst, w.lane.name...)
}

func (w *worker) appendValue(dst []byte) []byte {
	flags := w.qos |
		bit(w.retainAsPublished, workerRetainAsPublished) |
		bit(w.order, workerOrder) |
		bit(w.sender, workerSender)

	dst = appendString(dst, w.lane.name)
	dst = appendNumbers(dst,
		w.session.createdAt,
		w.servedAt,
		uint64(w.window),
		uint64(w.id),
	)
	return append(dst, flags)
}

func (l *loader) worker() record {
	w := &worker{
		lane:     l.lane(),
		session:  l.sessionRef(),
		servedAt: l.Uvarint(),
		window:   l.uint16(),
	}
	id := l.uint32()
	flags := l.flags(workerEnd)
	w.subscriptionOptions = subscriptionOptions{
		id:                id,
		qos:               flags & 1,
		retainAsPublished: flags&workerRetainAsPublished != 0,
		order:             flags&workerOrder != 0,
		sender:            flags&workerSender != 0,
	}

	l.check(!w.sender || l.machine.level >= level.Senders, "senders are not supported at this machine level")
	l.check(w.window > 0, "a queue's subscriber has a window of 0")
	l.check(id <= maxSubscriptionID, "subscription identifier too large")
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
	if j.holder != nil {
		dst = appendNumbers(dst, j.holder.createdAt, j.number)
	}
	return dst
}

func (l *loader) job() record {
	m := l.machine
	in := l.lane()
	serial := l.Uvarint()
	b := l.bodies[l.Uvarint()]
	if !l.check(b != nil && b.recorded, "a job refers to a missing message") {
		return nil
	}

	l.check(b.sender == nil, "a job refers to a direct message")
	l.check(serial <= in.queue.serial, "a job's number was never assigned")
	l.check(m.roomInAll(b, jobOverhead, 0), "queued messages exceed their limit")
	if l.Err != nil {
		return nil
	}

	l.unused -= oneIf(b.uses == 0)
	j := m.newJob(in, serial, b)
	j.failures = l.uint32()
	if len(l.Rest) == 0 {
		m.work.queueJob(j)
		return j
	}

	s := l.sessionRef()
	number := l.Uvarint()
	if l.Err != nil {
		return nil
	}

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
		for _, j := range l.waiting {
			w.emit(j)
			w.body(j.body)
		}
		for j := range l.assigned {
			w.emit(j)
			w.body(j.body)
		}
	}
}
