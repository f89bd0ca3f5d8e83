package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// A crash counts against the worker's oldest job, although any of its jobs may be the cause. If they
// ran together again, the same job would be blamed until it is a dead letter. So from
// level.IsolatedJobs on, a blamed job is isolated: it goes to a worker that holds nothing from its
// queue, and that worker gets nothing more meanwhile. At first that lasted until the job ended;
// work_blame.go says when and for how long it does from level.ShortIsolation on.
//
// This concerns only workers that ask for the details of jobs.
//
// The worker that is to run empty may hang. Emptying a second one could stop the whole queue, so in
// the end the job goes to a busy worker. As that worker's last job, it is blamed only once it is alone.
// If there is no other worker, the queue stands still, and the jobs that pile up or fill it end the wait.
//
// Kept jobs return together, since their worker may be running them. If it has crashed instead, and
// restarted with the same client ID, they crash it again. No node can tell which it was. So they stay
// together until the isolated job has one attempt left, and it uses that one alone.

// patience is how far a queue's serial may move on while a worker is spared, for each job that the
// workers can hold. A job takes two serials, so the others have then been refilled eight times.
const patience = 16

// workload counts the jobs that a session holds from one lane.
type workload struct{ jobs, isolated int }

// isolate marks an assigned job that is blamed for a crash. The caller then takes it from its worker.
func (all *work) isolate(j *job) {
	l, s := j.lane, j.holder
	w := l.workers[s]
	if all.step.Level < level.IsolatedJobs || l != &l.queue.live || w == nil || !w.details {
		return
	}

	switch {
	case all.step.Level < level.ShortIsolation:
		s.work.countLoad(j, -1)
		j.isolated = true
		s.work.countLoad(j, 1)
	case j.blame == nil:
		j.blame = &blame{job: j}
	}
}

// needsRunAlone reports whether a crash would make a blamed job a dead letter, although its worker
// holds other jobs of the queue. The job is then neither blamed nor kept.
func (j *job) needsRunAlone() bool {
	l, s := j.lane, j.holder
	w := l.workers[s]
	isProtected := j.isolated && j.isOnLastAttempt() || j.deservesIsolation()
	return isProtected && w != nil && w.details && s.work.load[l].jobs > 1
}

// assignIsolated gives the isolated jobs of a lane to its free workers. They go before all others,
// or those would take the worker that has run empty for them.
func (all *work) assignIsolated(l *lane, res *effect.Result) {
	for len(l.isolated) > 0 && len(l.free) > 0 {
		all.assignOrRest(l.isolated[0], res)
	}

	for len(l.busy) > 1 && l.sparesInVain() {
		spared := l.sparedWorker()
		removeFromHeap(&l.busy, spared.heapIndex)
		all.assign(l.isolated[0], l.busy[0], res)
		l.busy.Push(spared)
	}

	for l.standsStillInVain() {
		all.assign(l.isolated[0], l.sparedWorker(), res)
	}
}

// sparedWorker returns the worker that gets no jobs so that it runs empty for an isolated one, or nil.
// It is the one whose turn it is. Since it is not served, it keeps that turn until a worker that has
// waited even longer becomes ready, so the choice needs no state.
func (l *lane) sparedWorker() *worker {
	if len(l.isolated) == 0 || len(l.busy) == 0 {
		return nil
	}
	return l.busy[0]
}

// sparesInVain reports whether so many jobs have passed the spared worker that it probably hangs.
// It goes by the next waiting job, since jobs that only pile up say nothing about the worker.
func (l *lane) sparesInVain() bool {
	spared := l.sparedWorker()
	if spared == nil || len(l.waiting) == 0 {
		return false
	}

	room := uint64(len(l.connected)) * uint64(spared.capacity())
	return l.waiting[0].serial > spared.servedAt+patience*room
}

// standsStillInVain reports whether the only worker is spared, and so many jobs have come since its
// last one that it probably hangs. A full queue takes no more jobs, so it cannot wait for these.
func (l *lane) standsStillInVain() bool {
	spared := l.sparedWorker()
	if spared == nil || len(l.connected) > 1 {
		return false
	}
	return l.full() || l.queue.serial > spared.servedAt+patience*uint64(spared.capacity())
}

// losePatience lets a dropped job count against the only worker, if that is spared. At a quota or a
// share, no job would ever pile up again. The caller marks the queue as changed.
func (all *work) losePatience(l *lane) {
	if l.sparedWorker() != nil && len(l.connected) == 1 {
		l.queue.serial++
		all.wake(l)
	}
}
