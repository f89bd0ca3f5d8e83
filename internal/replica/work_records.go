package replica

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

func (q *workQueue) appendKey(dst []byte) []byte {
	return append(append(dst, recordWorkQueue), q.live.name...)
}

func (q *workQueue) appendValue(dst []byte) []byte {
	dst = appendAuthors(dst, q.author)
	dst = q.append(appendString(appendString(appendHolder(dst, q.account), q.live.name), q.filter))
	dst = appendNumbers(dst, q.serial, q.dropped, uint64(q.idleSince))
	if q.policy == RefuseNew {
		dst = append(dst, byte(q.policy))
	}
	return dst
}

func (l *loader) workQueue() record {
	var author Author
	l.authors(&author)

	m := l.machine
	holder, c := l.holder(), l.setQueue()
	l.check(len(m.work.byName) < m.limits.WorkQueues, "too many queues")
	if !l.check(m.level >= level.Queues && c.Filter != "" && m.work.byName[c.Name] == nil,
		"invalid or duplicate queue") {
		return nil
	}
	q := m.addQueue(c.Name, c.Filter, c.Settings, m.accounts.of(holder))
	q.author = author
	q.serial, q.dropped = l.Uvarint(), l.Uvarint()
	m.watchIdle(q, l.time())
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
	return append(appendSessionKey(dst, recordWorker, w.session), w.lane.name...)
}

func (w *worker) appendValue(dst []byte) []byte {
	dst = appendNumbers(appendString(dst, w.lane.name), w.session.createdAt, w.servedAt, uint64(w.window), uint64(w.id))
	return append(dst,
		w.qos|bit(w.retainAsPublished, workerRetainAsPublished)|bit(w.order, workerOrder)|bit(w.sender, workerSender))
}

func (l *loader) worker() record {
	w := &worker{lane: l.lane(), session: l.sessionRef(), servedAt: l.Uvarint(), window: l.uint16()}
	id, flags := l.uint32(), l.flags(workerEnd)
	w.subscriptionOptions = subscriptionOptions{
		id:                id,
		qos:               flags & 1,
		retainAsPublished: flags&workerRetainAsPublished != 0,
		order:             flags&workerOrder != 0,
		sender:            flags&workerSender != 0,
	}
	l.check(!w.sender || l.machine.level >= level.Senders, "senders are not supported at this machine level")
	if !l.check(w.window > 0 && id <= maxSubscriptionID,
		"a queue's subscriber has a window of 0, or too large a subscription identifier") ||
		!l.check(w.servedAt <= w.lane.queue.serial && w.lane.queue.idleSince == 0,
			"member is inconsistent with its queue") {
		return nil
	}
	l.machine.addWorker(w)
	l.machine.updateReady(w)
	return w
}

func (j *job) appendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(appendString(append(dst, recordJob), j.lane.name), j.serial)
}

func (j *job) appendValue(dst []byte) []byte {
	dst = appendNumbers(appendString(dst, j.lane.name), j.serial, j.body.id, uint64(j.failures))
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
	if !l.check(b != nil && b.recorded && b.sender == nil, "a job refers to a missing or direct message") ||
		!l.check(serial <= in.queue.serial, "a job's number was never assigned") ||
		!l.check(m.roomInAll(b, jobOverhead, 0), "queued messages exceed their limit") {
		return nil
	}
	l.unused -= oneIf(b.uses == 0)
	j := m.newJob(in, serial, b)
	j.failures = l.uint32()
	if len(l.Rest) == 0 {
		m.queueJob(j)
		return j
	}
	s, number := l.sessionRef(), l.Uvarint()
	if l.Err == nil && l.check(s.connected && number < s.queue.next && s.ensureWork().jobs[number] == nil,
		"a job is held by a disconnected session, or under an invalid delivery number") {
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
