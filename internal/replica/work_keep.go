package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A worker whose node fails goes on with its jobs, and connects to another node. If the jobs
// returned to the queue meanwhile, a second worker would run them too. So from level.KeptJobs on, a
// worker may ask that they are kept for it: they rest until it is back, or keepSeconds have passed.

// keepSeconds is enough for a client to notice a silent node, and to find another.
const keepSeconds = 30

// workerID identifies a worker across its sessions.
type workerID struct{ user, client fingerprint }

// keptJob is the part of a resting job that says whom it is kept for.
type keptJob struct {
	heapIndex // in lane.kept
	job       *job
	worker    workerID
}

// Before implements container.Item.
func (k *keptJob) Before(other *keptJob) bool { return k.job.Before(other.job) }

func (j *job) isKept() bool { return j.retry != nil && j.retry.kept != nil }

func (m *Machine) workerIDOf(s *session) workerID {
	m.meter.count(1, recordPrice)
	m.meter.countRehash(len(s.user))
	return workerID{fingerprintOf(s.user), s.work.client}
}

// mayKeep reports whether an assigned job is kept if its worker is interrupted.
func (m *Machine) mayKeep(j *job) bool {
	w := j.lane.workers[j.holder]
	return w != nil && w.keepsJobs && !j.expired(m.time)
}

// keepJobs sets aside the jobs of a connection that is about to end through no fault of its client.
// That includes unsent jobs, which the client may be running since an earlier connection.
func (m *Machine) keepJobs(s *session) {
	if m.level < level.KeptJobs || len(s.jobs()) == 0 {
		return
	}

	id := m.workerIDOf(s)
	for _, j := range s.jobs() { // the order does not matter
		if m.mayKeep(j) {
			m.keepJob(j, id)
		}
	}
}

func (m *Machine) keepJob(j *job, id workerID) {
	m.meter.count(1, jobPrice)
	m.detachJob(j)

	r := j.ensureRetry()
	r.until = after(m.running.now, keepSeconds)
	r.kept = &keptJob{job: j, worker: id}
	m.work.queueJob(j)
}

func (l *lane) addKept(k *keptJob) {
	if l.kept == nil {
		l.kept = map[workerID]container.Heap[*keptJob]{}
	}

	jobs := l.kept[k.worker]
	jobs.Push(k)
	l.kept[k.worker] = jobs
}

func (l *lane) removeKept(k *keptJob) {
	jobs := l.kept[k.worker]
	removeFromHeap(&jobs, k.heapIndex)
	l.kept[k.worker] = jobs
	if len(jobs) == 0 {
		l.kept = container.Delete(l.kept, k.worker, &l.keptPeak)
	}
}

// noteArrival makes assignJobs look for the kept jobs of a worker that has joined or was resumed.
func (all *work) noteArrival(w *worker) {
	if l := w.lane; len(l.kept) > 0 && w.connected {
		l.arrived = append(l.arrived, w)
		all.markDue(l)
	}
}

// assignKept gives the workers that have arrived their kept jobs, as far as they have room.
func (m *Machine) assignKept(l *lane, res *Result) {
	for _, w := range l.arrived {
		id := m.workerIDOf(w.session)
		for len(l.kept[id]) > 0 && w.heapIndex > 0 {
			m.assign(l.kept[id][0].job, w, res)
		}
	}
	l.arrived = nil
}
