package replica

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A broken worker fails quickly, so it is always ready, and would use up every job's attempts in
// a moment. Therefore, from level.RestingJobs on, a job remembers the workers that it has failed
// with, its rejecters, and prefers the others. If only rejecters are ready while others are
// connected, it rests, and later jobs overtake it. After a rest it accepts any worker. In a queue
// with a back-off, a job rests after every counted failure.
const (
	maxRejecters = 8

	// The first and the longest rest of a job that waits for another worker, in seconds.
	firstRest   = 1
	longestRest = 30

	// jobBatch is the number of jobs that one transaction wakes, purges or resends.
	jobBatch = 1024
)

// fingerprint stands for a client ID or a filter, either of which may have 64 KiB. No permission
// depends on one.
type fingerprint uint64

func fingerprintOf(s string) fingerprint {
	sum := sha256.Sum256([]byte(s))
	return fingerprint(binary.BigEndian.Uint64(sum[:]))
}

// retry is the part of a job that only failed or kept jobs need.
type retry struct {
	heapIndex // in work.resting
	job       *job

	// The client IDs of the rejecters, the latest last. Sessions would not do: a worker with MQTT
	// 3.1.1 rejects a job by disconnecting, and may return with a new session.
	rejecters []fingerprint

	until  int64 // when the job's rest ends, on the running clock; 0 if it does not rest
	rested bool  // the job has begun a rest since its last failure

	kept *keptJob // nil unless the job rests until its worker is back
}

// Before implements container.Item. The order is total, since a batch may end between equal times.
func (r *retry) Before(other *retry) bool {
	if r.until != other.until {
		return r.until < other.until
	}
	return r.job.precedes(other.job)
}

func (j *job) rests() bool { return j.retry != nil && j.retry.until != 0 }

func (j *job) ensureRetry() *retry {
	if j.retry == nil {
		j.retry = &retry{job: j}
	}
	return j.retry
}

// endRest forgets the job's rest, but not its rejecters.
func (j *job) endRest() {
	r := j.retry
	if r.kept != nil {
		j.lane.removeKept(r.kept)
	}

	r.until, r.kept = 0, nil
	if len(r.rejecters) == 0 {
		j.retry = nil
	}
}

// noteRejecter records that the job has failed with a client.
func (j *job) noteRejecter(client fingerprint) {
	r := j.ensureRetry()
	r.rejecters = slices.DeleteFunc(r.rejecters, func(known fingerprint) bool { return known == client })
	if len(r.rejecters) == maxRejecters {
		r.rejecters = slices.Delete(r.rejecters, 0, 1)
	}
	r.rejecters = append(r.rejecters, client)
	r.rested = false
}

// workerFor returns the ready worker that gets a job, or nil if the job should rest. Some worker
// must be ready for it.
func (all *work) workerFor(j *job) *worker {
	l, r := j.lane, j.retry
	if r == nil {
		return j.nextWorkerExcept(nil)
	}
	all.step.Meter.Count(len(r.rejecters), limit.RecipientPrice)

	if other := j.nextWorkerExcept(r.rejecters); other != nil {
		return other
	}
	if !r.rested && l.anyConnectedExcept(r.rejecters) {
		return nil
	}
	return j.nextWorkerExcept(nil)
}

// nextWorkerExcept returns the first worker that is ready for the job and is none of the given
// clients, or nil.
func (j *job) nextWorkerExcept(clients []fingerprint) *worker {
	free := firstExcept(&j.lane.free, clients)
	if j.isolated {
		return free
	}

	busy := firstExcept(&j.lane.busy, clients)
	if free == nil || busy != nil && busy.Before(free) {
		return busy
	}
	return free
}

// firstExcept returns the first of the workers that is none of the given clients, or nil.
func firstExcept(workers *container.Heap[*worker], clients []fingerprint) *worker {
	for len(*workers) > 0 {
		w := (*workers)[0]
		if !slices.Contains(clients, w.session.work.client) {
			return w
		}

		// A heap shows only its first item.
		workers.Remove(0)
		defer workers.Push(w)
	}
	return nil
}

// anyConnectedExcept reports whether a connected worker is none of the given clients.
func (l *lane) anyConnectedExcept(clients []fingerprint) bool {
	others := len(l.connected)
	for _, client := range clients {
		others -= limit.OneIf(l.connected[client] > 0)
	}
	return others > 0
}

// setConnected adds the worker to its lane's connected workers, or removes it.
func (w *worker) setConnected(connected bool) {
	if w.connected == connected {
		return
	}

	counts, client := w.lane.connected, w.session.work.client
	counts[client] += limit.OneIf(connected) - limit.OneIf(w.connected)
	if counts[client] == 0 {
		delete(counts, client)
	}
	w.connected = connected
}

// rest sets a failed job aside. The time doubles with each failure, from first to longest seconds.
func (all *work) rest(j *job, first, longest uint32) {
	doublings := min(max(j.failures, 1)-1, 32)
	seconds := min(uint64(first)<<doublings, uint64(longest))

	all.detachJob(j)
	j.retry.until = command.After(all.step.Running, uint32(seconds))
	j.retry.rested = true
	all.queueJob(j)
}

// nextWake returns when the first rest ends, on the running clock, or step.NoDeadline.
func (all *work) nextWake() int64 {
	if len(all.resting) == 0 {
		return step.NoDeadline
	}
	return all.resting[0].until
}

// endRests returns one batch of the jobs whose rest is over to the front of their queues.
func (m *Machine) endRests() {
	all := &m.work
	for range min(jobBatch, len(all.resting)) {
		if all.nextWake() > m.step.Running {
			return
		}
		m.requeue(all.resting[0].job)
	}
}
