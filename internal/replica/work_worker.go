package replica

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/container"
)

// worker is the membership of a session in a lane: either the ordinary messages (jobs) of a work
// queue, or its dead letters.
type worker struct {
	record.State
	heapIndex // in lane.free or lane.busy
	workerTerms
	lane     *lane
	session  *session
	servedAt uint64 // the queue's counter serial when the worker joined or last got a job; the lowest is served next

	connected bool // the worker is counted in lane.connected
	busy      bool // the worker is in lane.busy
}

// workerTerms is what a worker has asked for when it subscribed.
type workerTerms struct {
	subscriptionOptions
	window    uint16 // maximum number of unacknowledged messages on the connection
	details   bool   // see QueueTerms.Details
	anyFilter bool   // see QueueTerms.AnyFilter
	keepsJobs bool   // see QueueTerms.KeepJobs
	stopping  bool   // see QueueTerms.Stopping
}

// workerCost is the size of a worker that counts towards Limits.SubscriptionBytes.
const workerCost = 4 * limit.LevelOverhead

// Before implements container.Item.
func (w *worker) Before(other *worker) bool { return w.servedAt < other.servedAt }

func (w *worker) view() command.Subscription { return w.on(w.lane.subscribedAs()) }

// sessionWork holds a session's memberships in work queues, and its jobs. The session keeps its
// jobs after an UNSUBSCRIBE, but not after its connection ends.
type sessionWork struct {
	workers map[*lane]*worker
	jobs    map[uint64]*job // by delivery number
	load    map[*lane]workload
	peak    int32       // of the map workers, for container.Delete
	client  fingerprint // of the session's client ID

	suspended     map[string]*suspendedWorker // by the name of the lane; nil until there is one
	suspendedPeak int32
}

func (s *session) ensureWork() *sessionWork {
	if s.work == nil {
		s.work = &sessionWork{
			workers: map[*lane]*worker{},
			jobs:    map[uint64]*job{},
			load:    map[*lane]workload{},
			client:  fingerprintOf(s.client),
		}
	}
	return s.work
}

// countLoad counts a job that the session gets (sign 1) or gives up (sign -1).
func (own *sessionWork) countLoad(j *job, sign int) {
	load := own.load[j.lane]
	load.jobs += sign
	load.isolated += sign * limit.OneIf(j.isolated)

	if load.jobs == 0 {
		delete(own.load, j.lane)
	} else {
		own.load[j.lane] = load
	}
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

// joinQueue makes a session a member of a queue, and creates the queue if necessary. The
// subscription must have the queue's filter, since the client's node has checked the permissions
// for that filter. At most QoS 1 is granted, since a job may be sent more than once.
func (m *Machine) joinQueue(s *session, c *command.Subscribe, index int, res *effect.Result) mqtt.ReasonCode {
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
		m.step.CountRefusal(&m.step.Counts.SubscriptionsRefused)
		return mqtt.QuotaExceeded
	case l == nil:
		l = &m.createQueue(name, filter, c.Queues.Settings, s.account, res).live
	}

	// The worker replaces an ordinary subscription from below level.Queues [MQTT-3.8.4-3].
	if s.subscriptions[want.Filter] != nil {
		m.removeSubscription(s, want.Filter)
	}

	terms := workerTerms{
		subscriptionOptions: optionsOf(want, c.ID),
		window:              c.Queues.Window,
		details:             c.Queues.Details,
		keepsJobs:           c.Queues.KeepJobs,
		stopping:            c.Queues.Stopping,
	}
	terms.qos = min(want.QoS, 1)
	terms.noLocal = false
	terms.snapshot = false
	_, terms.anyFilter = slices.BinarySearch(c.Queues.AnyFilter, uint64(index))

	m.setWorker(s, l, terms)
	return mqtt.ReasonCode(terms.qos)
}

// roomForWorker checks the limits for a new worker of a lane, which is nil for a new queue. Only
// workers can empty a queue, so its first few may use the spare memory, and exceed a lowered limit.
func (m *Machine) roomForWorker(a *account.Account, l *lane) bool {
	needed := l != nil && l.jobs > 0 && len(l.workers) < fewWorkers

	most := m.step.Limits.SubscriptionBytes
	if needed {
		most = m.step.Highest(limit.SubscriptionBytes)
	}
	if !limit.Within(most, m.sessions.subscriptionBytes, workerCost) {
		return false
	}

	room := limit.BytePool(most, m.sessions.subscriptionBytes)
	e := m.accounts.Exceeds(a, limit.PoolSubscriptionBytes, room, workerCost, workerCost)
	if needed && m.fitsSpare(forConsumers, limit.PoolSubscriptionBytes.Counted(workerCost)) {
		e = e.ExceptMemory()
	}
	return m.accounts.Allows(e)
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
	m.work.moveToBack(w)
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
	m.step.Meter.Count(1, limit.RecordPrice)

	w.lane.workers[w.session], w.session.ensureWork().workers[w.lane] = w, w
	m.step.Counts.Subscriptions++
	m.sessions.chargeSubscription(w.session, workerCost)
	m.work.watchIdle(w.lane.queue, m.step.SessionTime())
}

func (m *Machine) removeWorker(w *worker) {
	m.step.Meter.Count(1, limit.RecordPrice)

	w.leaveReady()
	w.setConnected(false)
	m.work.wake(w.lane) // the queue may now depend on a spared worker
	delete(w.lane.workers, w.session)
	w.session.work.workers = container.Delete(w.session.work.workers, w.lane, &w.session.work.peak)
	m.step.Counts.Subscriptions--
	m.sessions.chargeSubscription(w.session, -workerCost)
	m.work.watchIdle(w.lane.queue, m.idleStart(w.lane.queue, &w.session.publisher))
	m.step.Changes.Drop(w)
}

// moveToBack puts a worker last in the round robin. The caller must then call updateReady.
func (all *work) moveToBack(w *worker) {
	q := w.lane.queue
	w.leaveReady()
	q.serial++
	w.servedAt = q.serial
	all.step.Changes.Touch(q)
	all.step.Changes.Touch(w)
}

// updateReady adds a worker to its lane's ready workers or removes it, depending on whether it can
// take a job. The worker may be nil.
func (all *work) updateReady(w *worker) {
	if w == nil {
		return
	}
	all.step.Meter.Count(1, limit.RecipientPrice)

	s, l := w.session, w.lane
	w.setConnected(s.connected && !w.stopping)

	load := s.work.load[l]
	runsAlone := w.details && load.isolated > 0
	ready := w.connected && load.jobs < w.capacity() && !runsAlone
	busy := w.details && load.jobs > 0

	if !ready || busy != w.busy {
		w.leaveReady()
	}
	if ready && w.heapIndex == 0 {
		w.busy = busy
		w.readyHeap().Push(w)
	}
	all.wake(l) // also if the worker has gone, as in removeWorker
}

func (l *lane) anyReady() bool { return len(l.free)+len(l.busy) > 0 }

func (w *worker) readyHeap() *container.Heap[*worker] {
	if w.busy {
		return &w.lane.busy
	}
	return &w.lane.free
}

// leaveReady removes the worker from its lane's ready workers, if it is there.
func (w *worker) leaveReady() {
	removeFromHeap(w.readyHeap(), w.heapIndex)
	w.busy = false
}

// capacity returns how many jobs the worker's window and the queue's prefetch allow.
func (w *worker) capacity() int { return min(int(w.window), int(w.lane.queue.Prefetch)) }

// updateWorkers requeues a session's jobs and updates its workers after its connection has begun or
// ended. The result does not depend on the order in which Go iterates over the maps.
func (m *Machine) updateWorkers(s *session) {
	if s.work == nil {
		return
	}
	for _, j := range s.work.jobs {
		m.requeue(j)
	}
	s.work.jobs, s.work.load = map[uint64]*job{}, map[*lane]workload{} // they are empty now, but a map never shrinks
	for _, w := range s.work.workers {
		m.work.updateReady(w)
		m.work.noteArrival(w)
	}
}
