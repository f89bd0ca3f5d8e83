package replica

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A queue that clients join with $queue/name/filter is called a workQueue here, because each
// session has a queue too. Its messages are called jobs, and its members workers. A job stays in
// its queue until a worker has acknowledged it.

// QueueSettings are the settings of a work queue. In a command, a zero field keeps the current
// value, or gives a new queue the default.
type QueueSettings struct {
	Messages uint32 // maximum number of jobs, and separately of dead letters
	Bytes    uint32 // maximum total size of the jobs, and separately of the dead letters
	Expiry   uint32 // seconds without a member after which the queue is removed, or Never
	Attempts uint32 // failures after which a job becomes a dead letter
	Prefetch uint32 // maximum number of unacknowledged jobs of one member
}

// The default and the largest value of each setting.
var (
	DefaultQueueSettings = QueueSettings{
		Messages: 100_000,
		Bytes:    64 << 20,
		Expiry:   7 * 24 * 3600,
		Attempts: 5,
		Prefetch: 32,
	}
	MaxQueueSettings = QueueSettings{
		Messages: 1 << 20,
		Bytes:    1 << 30,
		Expiry:   Never,
		Attempts: 1_000_000,
		Prefetch: 1024,
	}
)

// Valid reports whether no setting exceeds MaxQueueSettings.
func (s QueueSettings) Valid() bool {
	most := MaxQueueSettings
	return s.Messages <= most.Messages && s.Bytes <= most.Bytes &&
		s.Attempts <= most.Attempts && s.Prefetch <= most.Prefetch
}

// or returns s with each zero field replaced by that field of t.
func (s QueueSettings) or(t QueueSettings) QueueSettings {
	return QueueSettings{
		cmp.Or(s.Messages, t.Messages),
		cmp.Or(s.Bytes, t.Bytes),
		cmp.Or(s.Expiry, t.Expiry),
		cmp.Or(s.Attempts, t.Attempts),
		cmp.Or(s.Prefetch, t.Prefetch),
	}
}

// work holds all work queues.
type work struct {
	changes *changes
	meter   *meter

	byName   map[string]*workQueue
	dropping topic.Trie[*workQueue, struct{}] // filters of the queues with the policy DropNew
	refusing topic.Trie[*workQueue, struct{}] // filters of the queues with the policy RefuseNew
	idle     container.Heap[*workQueue]       // queues that have no members and will expire
	expiring container.Heap[*jobExpiry]       // expiry times of the waiting jobs

	bytes int64 // size of all jobs, as counted towards Limits.QueuedBytes

	matched []*workQueue // buffer for the queues that match a message; empty between messages
	due     []*lane      // the lanes that assignJobs has to examine; empty between transactions
}

type workQueue struct {
	recordState
	heapIndex // in work.idle
	QueueSettings
	account    *account // the account that is charged for the queue
	author     Author   // created the queue, or last changed its settings
	policy     QueuePolicy
	filter     string
	live, dead lane
	serial     uint64 // the last value given to job.serial or worker.servedAt
	idleSince  int64  // when the expiry timer started; 0 if the queue has members or never expires
	dropped    uint64 // messages dropped for lack of room
	refusing   bool   // the queue is full and refuses publishers
}

// lane holds either the jobs of a work queue or its dead letters, and the workers that take them.
type lane struct {
	queue    *workQueue
	name     string
	waiting  container.Heap[*job]
	assigned map[*job]struct{}
	jobs     int // number of waiting and assigned jobs
	bytes    int // total size of these jobs
	workers  map[*session]*worker
	ready    container.Heap[*worker] // the workers that can take a job
	due      bool                    // the lane is in work.due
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
		m.sessions.subscriptionBytes+SubscriptionCost(filter)+workerCost <= m.limits.SubscriptionBytes
}

func (m *Machine) addQueue(name, filter string, settings QueueSettings, a *account) *workQueue {
	q := &workQueue{QueueSettings: settings.or(DefaultQueueSettings), account: a, policy: DropNew, filter: filter}
	for i, name := range []string{name, name + topic.DeadSuffix} {
		*q.lanes()[i] = lane{queue: q, name: name, assigned: map[*job]struct{}{}, workers: map[*session]*worker{}}
	}
	m.work.byName[name] = q
	m.work.filtersOf(q).Subscribe(filter, q, struct{}{})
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
		m.purge(l, why)
		for _, w := range l.workers {
			m.removeWorker(w)
		}
	}
	removeFromHeap(&m.work.idle, q.heapIndex)
	delete(m.work.byName, q.live.name)
	m.work.filtersOf(q).Unsubscribe(q.filter, q)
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

// QueueView describes a work queue.
type QueueView struct {
	QueueSettings
	Name, Filter string
	Live, Dead   LaneView
	Dropped      uint64 // messages for which it had no room

	// When the queue expires, on the clock of Result.Time; MaxInt64 if it has members or
	// never expires.
	Ends int64

	AtLimit  QueuePolicy
	Owner    Holder
	Refusing bool // it is full, and refuses publishers
	Author   Author
}

// LaneView describes the jobs of a queue, or its dead letters.
type LaneView struct{ Waiting, Assigned, Bytes, Members int }

func (l *lane) view() LaneView {
	return LaneView{len(l.waiting), len(l.assigned), l.bytes, len(l.workers)}
}

// ViewWorkQueue returns the queue with the name, which may end with topic.DeadSuffix, if there
// is one.
func (m *Machine) ViewWorkQueue(name string) (v QueueView, ok bool) {
	l := m.work.lane(name)
	if l == nil {
		return v, false
	}
	q := l.queue
	v = QueueView{
		QueueSettings: q.QueueSettings, Name: q.live.name, Filter: q.filter, Live: q.live.view(), Dead: q.dead.view(),
		Dropped: q.dropped, Ends: math.MaxInt64, AtLimit: q.policy, Owner: q.account.Holder, Refusing: q.refusing,
		Author: q.author,
	}
	if q.heapIndex > 0 {
		v.Ends = q.ends()
	}
	return v, true
}

// ViewWorkQueues returns all work queues, by name.
func (m *Machine) ViewWorkQueues() []QueueView {
	list := make([]QueueView, len(m.work.byName))
	for i, name := range slices.Sorted(maps.Keys(m.work.byName)) {
		list[i], _ = m.ViewWorkQueue(name)
	}
	return list
}
