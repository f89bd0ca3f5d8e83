package replica

import (
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A queue that clients join with $queue/name/filter is called a workQueue here, because each
// session has a queue too. Its messages are called jobs, and its members workers. A job stays in
// its queue until a worker has acknowledged it.

// work holds all work queues.
type work struct {
	step    *step.Step
	waiting *waitingMessages

	byName   map[string]*workQueue
	dropping topic.Trie[*workQueue, struct{}] // filters of the queues with the policy DropNew or DropOldest
	refusing topic.Trie[*workQueue, struct{}] // filters of the queues with the policy RefuseNew
	idle     container.Heap[*workQueue]       // queues that have no members and will expire
	expiring container.Heap[*jobExpiry]       // expiry times of the waiting and resting jobs
	resting  container.Heap[*retry]           // the resting jobs, by the end of their rest

	isolations container.Heap[*blame] // of the isolated jobs, by their end

	idleBeats beats // of idle

	filterChanges uint64 // see Machine.StreamConsumerChanges

	suspended map[string]map[*session]*suspendedWorker // by the name of the lane, which need not exist

	pooled   limit.Tally // the jobs that count towards Limits.Queued and Limits.QueuedBytes
	admitted bool        // the queues that refuse had room for the message that is being delivered

	matched []*workQueue // buffer for the queues that match a message; empty between messages
	due     []*lane      // the lanes that assignJobs has to examine; empty between transactions
}

func newWork(s *step.Step, waiting *waitingMessages) work {
	return work{
		step:      s,
		waiting:   waiting,
		byName:    map[string]*workQueue{},
		suspended: map[string]map[*session]*suspendedWorker{},
	}
}

type workQueue struct {
	record.State
	heapIndex // in work.idle
	command.QueueSettings
	account     *account.Account // the account that is charged for the queue
	author      record.Author    // created the queue, or last changed its settings
	policy      command.QueuePolicy
	filter      string
	fingerprint fingerprint // of filter
	live, dead  lane
	serial      uint64      // the last value given to job.serial or worker.servedAt
	idleSince   int64       // on Step.SessionTime; 0 if the queue has members or never expires
	dropped     uint64      // messages dropped for lack of room
	reserved    limit.Tally // the jobs and dead letters that are in the reserve
	refusing    bool        // the queue is full and refuses publishers
}

// lane holds either the jobs of a work queue or its dead letters, and the workers that take them.
type lane struct {
	queue     *workQueue
	name      string
	waiting   container.Heap[*job]
	isolated  container.Heap[*job] // these wait too; see work_isolate.go
	resting   container.Heap[*job] // see work_rest.go
	assigned  map[*job]struct{}
	jobs      int   // number of waiting, resting and assigned jobs
	bytes     int64 // total size of these jobs
	workers   map[*session]*worker
	connected map[fingerprint]int // the number of connected workers that are not stopping, by client ID
	due       bool                // the lane is in work.due

	// The ready workers, which can take a job. The busy ones cannot take an isolated job.
	free, busy container.Heap[*worker]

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
			*heap = container.Shrunk(*heap)
		}
	}
}

func (q *workQueue) lanes() [2]*lane { return [2]*lane{&q.live, &q.dead} }
func (q *workQueue) ends() int64     { return command.After(q.idleSince, q.Expiry) }
func (q *workQueue) members() int    { return len(q.live.workers) + len(q.dead.workers) }

// Before implements container.Item. The order of equal times does not matter.
func (q *workQueue) Before(other *workQueue) bool { return q.ends() < other.ends() }

// unassigned returns the heaps of the jobs that no worker has.
func (l *lane) unassigned() [3]*container.Heap[*job] {
	return [3]*container.Heap[*job]{&l.waiting, &l.isolated, &l.resting}
}

// eachJob calls f for all jobs of the lane, in no particular order.
func (l *lane) eachJob(f func(*job)) {
	for _, jobs := range l.unassigned() {
		for _, j := range *jobs {
			f(j)
		}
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
		return q.lanes()[limit.OneIf(dead)]
	}
	return nil
}

// roomForQueue reports whether the limits allow a new queue and its first member.
func (m *Machine) roomForQueue(filter string) bool {
	cost := limit.SubscriptionCost(filter) + workerCost
	return len(m.work.byName) < m.step.Limits.WorkQueues &&
		limit.Within(m.step.Limits.SubscriptionBytes, m.sessions.subscriptionBytes, cost)
}

// createQueue adds a queue for a command, and tells the nodes if suspended workers wait for it.
func (m *Machine) createQueue(
	name, filter string, settings command.QueueSettings, a *account.Account, res *effect.Result,
) *workQueue {
	q := m.addQueue(name, filter, settings, m.accounts.Owner(a))
	q.author = m.step.Author(res.Node)

	for _, l := range q.lanes() {
		if workers := len(m.work.suspended[l.name]); workers > 0 {
			each := limit.RecordPrice + time.Duration(len(filter))*limit.ParsePrice
			m.step.Meter.Count(workers, each) // nodes check their permissions
			news := res.EnsureQueueNews()
			news.Awaited = append(news.Awaited, l.name)
		}
	}
	return q
}

func (m *Machine) addQueue(name, filter string, settings command.QueueSettings, a *account.Account) *workQueue {
	q := &workQueue{
		QueueSettings: settings.Or(command.DefaultQueueSettings),
		account:       a,
		policy:        command.DropNew,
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
	all.stopIdle(q)
	all.step.Changes.Touch(q)
	q.idleSince = 0
	if q.members() == 0 && q.Expiry != command.Never {
		q.idleSince = since
		all.idle.Push(q)
		all.idleBeats.add(beatOf(q.Expiry), 1)
	}
}

// stopIdle stops a queue's expiry timer, if that is running.
func (all *work) stopIdle(q *workQueue) {
	if q.heapIndex > 0 {
		removeFromHeap(&all.idle, q.heapIndex)
		all.idleBeats.add(beatOf(q.Expiry), -1)
	}
}

func (m *Machine) removeQueue(q *workQueue, why loss.Reason) {
	for _, l := range q.lanes() {
		m.clearLane(l, why)
		for _, w := range l.workers {
			m.suspendWorker(w)
		}
	}
	m.work.stopIdle(q)
	delete(m.work.byName, q.live.name)
	m.work.filtersOf(q).Unsubscribe(q.filter, q)
	m.work.filterChanges++
	m.chargeQueue(q, -1)
	m.step.Changes.Drop(q)
}

// expireWork removes the waiting jobs and the queues without members that have expired.
func (m *Machine) expireWork() {
	w := &m.work
	for len(w.expiring) > 0 && w.expiring[0].at <= m.step.Time {
		m.expireJob(w.expiring[0].job)
	}
	for len(w.idle) > 0 && w.idle[0].ends() <= m.step.SessionTime() {
		m.removeQueue(w.idle[0], loss.QueueExpired)
	}
}

// needsClock reports whether a job waits for the running clock.
func (all *work) needsClock() bool { return len(all.resting)+len(all.isolations) > 0 }

// nextDue returns when the first rest or isolation ends, on the running clock, or step.NoDeadline.
func (all *work) nextDue() int64 { return min(all.nextWake(), all.nextIsolationEnd()) }
