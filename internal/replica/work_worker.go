package replica

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

// worker is the membership of a session in a lane: either the ordinary messages (jobs) of a work
// queue, or its dead letters.
type worker struct {
	recordState
	heapIndex // in lane.ready
	workerTerms
	lane     *lane
	session  *session
	servedAt uint64 // the queue's counter serial when the worker joined or last got a job; the lowest is served next

	connected bool // the worker is counted in lane.connected
}

// workerTerms is what a worker has asked for when it subscribed.
type workerTerms struct {
	subscriptionOptions
	window    uint16 // maximum number of unacknowledged messages on the connection
	details   bool   // see QueueTerms.Details
	anyFilter bool   // see QueueTerms.AnyFilter
	keepsJobs bool   // see QueueTerms.KeepJobs
}

// workerCost is the size of a worker that counts towards Limits.SubscriptionBytes.
const workerCost = 4 * levelOverhead

// Before implements container.Item.
func (w *worker) Before(other *worker) bool { return w.servedAt < other.servedAt }

func (w *worker) view() Subscription { return w.on(w.lane.subscribedAs()) }

// sessionWork holds a session's memberships in work queues, and its jobs. The session keeps its
// jobs after an UNSUBSCRIBE, but not after its connection ends.
type sessionWork struct {
	workers map[*lane]*worker
	jobs    map[uint64]*job // by delivery number
	load    map[*lane]int   // number of assigned jobs from each lane
	peak    int32           // of the map workers, for container.Delete
	client  fingerprint     // of the session's client ID

	suspended     map[string]*suspendedWorker // by the name of the lane; nil until there is one
	suspendedPeak int32
}

func (s *session) ensureWork() *sessionWork {
	if s.work == nil {
		s.work = &sessionWork{
			workers: map[*lane]*worker{},
			jobs:    map[uint64]*job{},
			load:    map[*lane]int{},
			client:  fingerprintOf(s.client),
		}
	}
	return s.work
}

func (s *session) workers() map[*lane]*worker {
	if s.work == nil {
		return nil
	}
	return s.work.workers
}

func (s *session) jobs() map[uint64]*job {
	if s == nil || s.work == nil {
		return nil
	}
	return s.work.jobs
}

// joins reports whether subscribing to the given filter with this command joins a work queue.
func (c *Subscribe) joins(filter string) bool { return c.Queues != nil && topic.IsQueue(filter) }

// joinQueue makes a session a member of a queue, and creates the queue if necessary. The
// subscription must have the queue's filter, since the client's node has checked the permissions
// for that filter. At most QoS 1 is granted, since a job may be sent more than once.
func (m *Machine) joinQueue(s *session, c *Subscribe, index int, res *Result) mqtt.ReasonCode {
	want := &c.Subscriptions[index]
	name, filter, ok := topic.ParseQueue(want.Filter)
	l := m.work.lane(name)
	isNew := s.workers()[l] == nil && s.suspended()[name] == nil
	switch {
	case !ok || filter == "", l == nil && !topic.ValidQueueName(name), l != nil && l.queue.filter != filter:
		return mqtt.TopicFilterInvalid
	case l == nil && !m.roomForQueue(filter),
		l == nil && !m.mayCreateQueue(s.account, filter),
		isNew && !m.roomForWorker(s.account, l):
		m.counts.SubscriptionsRefused++
		return mqtt.QuotaExceeded
	case l == nil:
		l = &m.createQueue(name, filter, c.Queues.Settings, s.account, res).live
	}

	// The worker replaces an ordinary subscription from below level.Queues [MQTT-3.8.4-3].
	if s.subscriptions[want.Filter] != nil {
		m.removeSubscription(s, want.Filter)
	}

	terms := workerTerms{
		subscriptionOptions: want.options(c.ID),
		window:              c.Queues.Window,
		details:             c.Queues.Details,
		keepsJobs:           c.Queues.KeepJobs,
	}
	terms.qos = min(want.QoS, 1)
	terms.noLocal = false
	_, terms.anyFilter = slices.BinarySearch(c.Queues.AnyFilter, uint64(index))

	m.setWorker(s, l, terms)
	return mqtt.ReasonCode(terms.qos)
}

// roomForWorker checks the limits for a new worker of a lane, which is nil for a new queue. Only
// workers can empty a queue, so its first few may use the spare memory, and exceed a lowered limit.
func (m *Machine) roomForWorker(a *account, l *lane) bool {
	needed := l != nil && l.jobs > 0 && len(l.workers) < fewWorkers

	limit := m.limits.SubscriptionBytes
	if needed {
		limit = m.highest(LimitSubscriptionBytes)
	}
	if !within(limit, m.sessions.subscriptionBytes, workerCost) {
		return false
	}

	e := m.exceeds(a, PoolSubscriptionBytes, bytePool(limit, m.sessions.subscriptionBytes), workerCost, workerCost)
	if needed && m.fitsSpare(forConsumers, PoolSubscriptionBytes.counted(workerCost)) {
		e = e.exceptMemory()
	}
	return m.allows(e)
}

// setWorker creates or replaces a session's worker, which comes last in the round robin.
func (m *Machine) setWorker(s *session, l *lane, terms workerTerms) {
	if suspended := s.suspended()[l.name]; suspended != nil {
		m.removeSuspended(suspended)
	}

	w := s.workers()[l]
	if w == nil {
		w = &worker{lane: l, session: s}
		m.addWorker(w)
	}
	w.workerTerms = terms
	m.moveToBack(w)
	m.work.updateReady(w)
	m.work.noteArrival(w)
}

// leaveQueues removes all workers of a session that ends.
func (m *Machine) leaveQueues(s *session) {
	for _, w := range s.workers() {
		m.removeWorker(w)
	}
	for _, w := range s.suspended() {
		m.removeSuspended(w)
	}
}

// workerOf returns the session's membership in the queue that is given as $queue/name or
// $queue/name/filter, or nil.
func (all *work) workerOf(s *session, subscribed string) *worker {
	if s == nil || s.work == nil {
		return nil
	}
	name, filter, ok := topic.ParseQueue(subscribed)
	if w := s.work.workers[all.lane(name)]; ok && w != nil && (filter == "" || filter == w.lane.queue.filter) {
		return w
	}
	return nil
}

func (m *Machine) addWorker(w *worker) {
	m.meter.count(1, recordPrice)

	w.lane.workers[w.session], w.session.ensureWork().workers[w.lane] = w, w
	m.counts.Subscriptions++
	m.chargeSubscription(w.session, workerCost)
	m.work.watchIdle(w.lane.queue, m.time)
}

func (m *Machine) removeWorker(w *worker) {
	m.meter.count(1, recordPrice)

	removeFromHeap(&w.lane.ready, w.heapIndex)
	w.setConnected(false)
	delete(w.lane.workers, w.session)
	w.session.work.workers = container.Delete(w.session.work.workers, w.lane, &w.session.work.peak)
	m.counts.Subscriptions--
	m.chargeSubscription(w.session, -workerCost)
	m.work.watchIdle(w.lane.queue, m.startFor(w.session))
	m.changes.drop(w)
}

// moveToBack puts a worker last in the round robin. The caller must then call updateReady.
func (m *Machine) moveToBack(w *worker) {
	q := w.lane.queue
	removeFromHeap(&w.lane.ready, w.heapIndex)
	q.serial++
	w.servedAt = q.serial
	m.changes.touch(q)
	m.changes.touch(w)
}

// updateReady adds a worker to its lane's ready workers or removes it, depending on whether it can
// take a job. The worker may be nil.
func (all *work) updateReady(w *worker) {
	if w == nil {
		return
	}
	all.meter.count(1, recipientPrice)

	s, l := w.session, w.lane
	w.setConnected(s.connected)
	switch {
	case !s.connected || s.work.load[l] >= min(int(w.window), int(l.queue.Prefetch)):
		removeFromHeap(&l.ready, w.heapIndex)
	case w.heapIndex == 0:
		l.ready.Push(w)
		all.wake(l)
	}
}

// updateWorkers requeues a session's jobs and updates its workers after its connection has begun or
// ended. The result does not depend on the order in which Go iterates over the maps.
func (m *Machine) updateWorkers(s *session) {
	if s.work == nil {
		return
	}
	for _, j := range s.work.jobs {
		m.requeue(j)
	}
	s.work.jobs, s.work.load = map[uint64]*job{}, map[*lane]int{} // they are empty now, but a map never shrinks
	for _, w := range s.work.workers {
		m.work.updateReady(w)
		m.work.noteArrival(w)
	}
}
