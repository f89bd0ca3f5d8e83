package replica

import (
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// A job may wait for other jobs of its queue, such as its own parts, and would never end if it ran
// alone. No node can tell that from a job that takes long. So from level.ShortIsolation on, a blamed
// job is isolated only for its last attempt, and only for a while. That time starts when the job
// begins to wait for an empty worker, and again when it is assigned.
//
// If the worker crashes while the job has company, the job is pardoned, and is isolated for longer.
//
// Until then, another job's crashes can use up its attempts. They should cost it only one. So the others
// become spare attempts, which the job gets if it fails its last attempt in some other way than a crash.

// isolationSeconds has the length of an isolation, by the number of pardons. After the longest, any
// crash counts: jobs that crash only together would otherwise hold up their worker for ever.
var isolationSeconds = [...]uint32{5, 120, 3600}

// blame is the part of a job that has been blamed for a crash.
type blame struct {
	heapIndex // in work.isolations
	job       *job
	until     int64 // when the isolation ends, on the running clock; 0 unless the job is isolated
	spare     uint32
	pardons   uint8
}

// Before implements container.Item. The order is total, since a batch may end between equal times.
func (b *blame) Before(other *blame) bool {
	if b.until != other.until {
		return b.until < other.until
	}
	return b.job.precedes(other.job)
}

func (j *job) isOnLastAttempt() bool { return j.failures+1 >= j.lane.queue.Attempts }

// deservesIsolation reports whether the job has been blamed, and another crash would make it a dead
// letter without proof.
func (j *job) deservesIsolation() bool {
	return j.blame != nil && j.isOnLastAttempt() && int(j.blame.pardons) < len(isolationSeconds)
}

// pardon notes that a job had company when its worker crashed. The caller then takes it from the worker.
func (j *job) pardon() {
	if j.deservesIsolation() {
		j.blame.pardons++
	}
}

// noteFurtherCrash is called before a crash counts against a job, which may be blamed already.
func (j *job) noteFurtherCrash() {
	if hasCompany := j.holder.work.load[j.lane].jobs > 1; j.blame != nil && hasCompany {
		j.blame.spare++
	}
}

// takeSpareAttempt reports whether a job repeats its last attempt after a failure.
func (j *job) takeSpareAttempt(why command.Failure) bool {
	if why == command.JobDisconnected || j.blame == nil || j.blame.spare == 0 || !j.isOnLastAttempt() {
		return false
	}

	j.blame.spare--
	return true
}

// beginIsolation isolates a job that has just been queued or assigned, if it deserves that.
func (all *work) beginIsolation(j *job) {
	if !j.deservesIsolation() {
		return
	}

	b := j.blame
	b.until = command.After(all.step.Running, isolationSeconds[b.pardons])
	all.isolations.Push(b)
	all.setIsolated(j, true)
}

// endIsolation undoes beginIsolation.
func (all *work) endIsolation(j *job) {
	b := j.blame
	if b == nil || b.until == 0 {
		return
	}

	removeFromHeap(&all.isolations, b.heapIndex)
	b.until = 0
	all.setIsolated(j, false)
}

// setIsolated changes job.isolated, and all that follows from it.
func (all *work) setIsolated(j *job, isolated bool) {
	all.step.Meter.Count(1, limit.JobPrice)
	all.step.Changes.Touch(j)

	if s := j.holder; s != nil {
		s.work.countLoad(j, -1)
		j.isolated = isolated
		s.work.countLoad(j, 1)
		all.updateReady(j.lane.workers[s])
		return
	}

	removeFromHeap(j.heap(), j.heapIndex)
	j.isolated = isolated
	j.heap().Push(j)
	all.wake(j.lane)
}

// nextIsolationEnd returns when the first isolation ends, on the running clock, or step.NoDeadline.
func (all *work) nextIsolationEnd() int64 {
	if len(all.isolations) == 0 {
		return step.NoDeadline
	}
	return all.isolations[0].until
}

// endIsolations ends one batch of the isolations whose time is over.
func (all *work) endIsolations() {
	for range min(jobBatch, len(all.isolations)) {
		if all.nextIsolationEnd() > all.step.Running {
			return
		}
		all.endIsolation(all.isolations[0].job)
	}
}

// shortenIsolations is called at the rise to level.ShortIsolation. It frees the jobs that an earlier
// level has isolated for good. The result does not depend on the order of the queues or jobs.
func (all *work) shortenIsolations() {
	var isolated []*job
	for _, q := range all.byName {
		all.step.Meter.Count(q.live.jobs, limit.StepPrice)
		q.live.eachJob(func(j *job) {
			if j.isolated {
				isolated = append(isolated, j)
			}
		})
	}

	for _, j := range isolated {
		j.blame = &blame{job: j}
		all.setIsolated(j, false)
		if !j.rests() {
			all.beginIsolation(j)
		}
	}
}
