package replica

import (
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A queue that clients join with $queue/name/filter is called a workQueue here, because each
// session has a queue too. Its messages are called jobs, and its members workers. A job stays in
// its queue until a worker has acknowledged it.

// work holds all work queues.
type work struct {
	changes *changes
	meter   *meter

	byName   map[string]*workQueue
	dropping topic.Trie[*workQueue, struct{}] // filters of the queues with the policy DropNew or DropOldest
	refusing topic.Trie[*workQueue, struct{}] // filters of the queues with the policy RefuseNew
	idle     container.Heap[*workQueue]       // queues that have no members and will expire
	expiring container.Heap[*jobExpiry]       // expiry times of the waiting and resting jobs
	resting  container.Heap[*retry]           // the resting jobs, by the end of their rest

	filterChanges uint64 // see Machine.StreamConsumerChanges

	suspended map[string]map[*session]*suspendedWorker // by the name of the lane, which need not exist

	pooled   tally // the jobs that count towards Limits.Queued and Limits.QueuedBytes
	admitted bool  // the queues that refuse had room for the message that is being delivered

	matched []*workQueue // buffer for the queues that match a message; empty between messages
	due     []*lane      // the lanes that assignJobs has to examine; empty between transactions
}

func newWork(c *changes, m *meter) work {
	return work{
		changes:   c,
		meter:     m,
		byName:    map[string]*workQueue{},
		suspended: map[string]map[*session]*suspendedWorker{},
	}
}

// QueueNews is what nodes need to know of a command that has changed work queues.
type QueueNews struct {
	// Awaited names the new queues that suspended workers wait for, with topic.DeadSuffix for the
	// workers of dead letters.
	Awaited []string

	Timed  string // the queue whose deadline was turned on, if any
	Repair Repair // for a RepairQueue
}

func (r *Result) queueNews() *QueueNews {
	if r.Queues == nil {
		r.Queues = &QueueNews{}
	}
	return r.Queues
}

type workQueue struct {
	recordState
	heapIndex // in work.idle
	QueueSettings
	account     *account // the account that is charged for the queue
	author      Author   // created the queue, or last changed its settings
	policy      QueuePolicy
	filter      string
	fingerprint fingerprint // of filter
	live, dead  lane
	serial      uint64 // the last value given to job.serial or worker.servedAt
	idleSince   int64  // when the expiry timer started; 0 if the queue has members or never expires
	dropped     uint64 // messages dropped for lack of room
	reserved    tally  // the jobs and dead letters that are in the reserve
	refusing    bool   // the queue is full and refuses publishers
}

// lane holds either the jobs of a work queue or its dead letters, and the workers that take them.
type lane struct {
	queue     *workQueue
	name      string
	waiting   container.Heap[*job]
	resting   container.Heap[*job] // see work_rest.go
	assigned  map[*job]struct{}
	jobs      int   // number of waiting, resting and assigned jobs
	bytes     int64 // total size of these jobs
	workers   map[*session]*worker
	ready     container.Heap[*worker] // the workers that can take a job
	connected map[fingerprint]int     // the number of connected workers, by client ID
	due       bool                    // the lane is in work.due

	kept     map[workerID]container.Heap[*keptJob] // see work_keep.go; nil until a job is kept
	keptPeak int32                                 // for container.Delete
	arrived  []*worker                             // see noteArrival; empty between transactions
}

// heapIndex is 1 + the index of an item in its heap, or 0 if it is not there.
type heapIndex int

// Moved implements container.Item.
func (h *heapIndex) Moved(index int) { *h = heapIndex(index + 1) }

// removeFromHeap removes an item from a heap, if it is there.
func removeFromHeap[T container.Item[T]](heap *container.Heap[T], at heapIndex) {
	if at > 0 {
		heap.Remove(int(at) - 1)
		if cap(*heap) > 64 { // small heaps fill and drain all the time, so they keep their memory
			*heap = shrunk(*heap)
		}
	}
}

func (q *workQueue) lanes() [2]*lane { return [2]*lane{&q.live, &q.dead} }
func (q *workQueue) ends() int64     { return after(q.idleSince, q.Expiry) }
func (q *workQueue) members() int    { return len(q.live.workers) + len(q.dead.workers) }

// Before implements container.Item. The order of equal times does not matter.
func (q *workQueue) Before(other *workQueue) bool { return q.ends() < other.ends() }

// eachJob calls f for all jobs of the lane, in no particular order.
func (l *lane) eachJob(f func(*job)) {
	for _, j := range l.waiting {
		f(j)
	}
	for _, j := range l.resting {
		f(j)
	}
	for j := range l.assigned {
		f(j)
	}
}

// lane returns a queue's jobs by the queue's name, or its dead letters if the name ends with
// topic.DeadSuffix. It returns nil if there is no queue.
func (all *work) lane(name string) *lane {
	name, dead := strings.CutSuffix(name, topic.DeadSuffix)
	if q := all.byName[name]; q != nil {
		return q.lanes()[oneIf(dead)]
	}
	return nil
}

// roomForQueue reports whether the limits allow a new queue and its first member.
func (m *Machine) roomForQueue(filter string) bool {
	return len(m.work.byName) < m.limits.WorkQueues &&
		within(m.limits.SubscriptionBytes, m.sessions.subscriptionBytes, SubscriptionCost(filter)+workerCost)
}

// createQueue adds a queue for a command, and tells the nodes if suspended workers wait for it.
func (m *Machine) createQueue(name, filter string, settings QueueSettings, a *account, res *Result) *workQueue {
	q := m.addQueue(name, filter, settings, m.owner(a))
	q.author = m.author(res.Node)

	for _, l := range q.lanes() {
		if workers := len(m.work.suspended[l.name]); workers > 0 {
			m.meter.count(workers, recordPrice+time.Duration(len(filter))*parsePrice) // nodes check their permissions
			news := res.queueNews()
			news.Awaited = append(news.Awaited, l.name)
		}
	}
	return q
}

func (m *Machine) addQueue(name, filter string, settings QueueSettings, a *account) *workQueue {
	q := &workQueue{
		QueueSettings: settings.or(DefaultQueueSettings),
		account:       a,
		policy:        DropNew,
		filter:        filter,
		fingerprint:   fingerprintOf(filter),
	}
	for i, name := range []string{name, name + topic.DeadSuffix} {
		*q.lanes()[i] = lane{
			queue:     q,
			name:      name,
			assigned:  map[*job]struct{}{},
			workers:   map[*session]*worker{},
			connected: map[fingerprint]int{},
		}
	}

	m.work.byName[name] = q
	m.work.filtersOf(q).Subscribe(filter, q, struct{}{})
	m.work.filterChanges++
	m.chargeQueue(q, 1)
	return q
}

// watchIdle starts a queue's expiry timer at the given time, or stops it if the queue has members.
func (all *work) watchIdle(q *workQueue, since int64) {
	removeFromHeap(&all.idle, q.heapIndex)
	all.changes.touch(q)
	q.idleSince = 0
	if q.members() == 0 && q.Expiry != Never {
		q.idleSince = since
		all.idle.Push(q)
	}
}

func (m *Machine) removeQueue(q *workQueue, why loss.Reason) {
	for _, l := range q.lanes() {
		m.clearLane(l, why)
		for _, w := range l.workers {
			m.suspendWorker(w)
		}
	}
	removeFromHeap(&m.work.idle, q.heapIndex)
	delete(m.work.byName, q.live.name)
	m.work.filtersOf(q).Unsubscribe(q.filter, q)
	m.work.filterChanges++
	m.chargeQueue(q, -1)
	m.changes.drop(q)
}

// expireWork removes the waiting jobs and the queues without members that have expired.
func (m *Machine) expireWork() {
	w := &m.work
	for len(w.expiring) > 0 && w.expiring[0].at <= m.time {
		m.expireJob(w.expiring[0].job)
	}
	for len(w.idle) > 0 && w.idle[0].ends() <= m.time {
		m.removeQueue(w.idle[0], loss.QueueExpired)
	}
}
