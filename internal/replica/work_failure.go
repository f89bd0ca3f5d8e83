package replica

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Failure says why an attempt at a job has failed. Zero means that this is not known.
type Failure byte

// The failures.
const (
	JobRejected      Failure = iota + 1 // the worker has answered with an error
	JobDisconnected                     // the worker's connection has ended
	JobLate                             // the worker has missed the queue's deadline
	JobUndeliverable                    // the job is too large for the worker, or not permitted
	failureEnd
)

// String returns the name by which workers know the failure.
func (f Failure) String() string {
	return [failureEnd]string{"", "rejected", "disconnected", "deadline", "undeliverable"}[f]
}

// FailJob reports a failure that the worker's node has noticed. The outcome is Unknown if the
// connection has no such job. It exists from level.JobDetails on.
type FailJob struct {
	Connection uint64
	Number     uint64  // the job's Delivery.Number
	Why        Failure // JobLate or JobUndeliverable; 0 returns the job without counting a failure
}

func (c *FailJob) connection() uint64 { return c.Connection }

// Append implements Command.
func (c *FailJob) Append(dst []byte) []byte {
	dst = appendHead(dst, kindFailJob, c.Connection)
	dst = appendNumbers(dst, c.Number)
	return append(dst, byte(c.Why))
}

func (d *decoder) failJob() *FailJob {
	d.require(level.JobDetails)

	c := &FailJob{
		Connection: d.connection(),
		Number:     d.Uvarint(),
		Why:        Failure(d.Byte()),
	}
	d.check(c.Why == 0 || c.Why == JobLate || c.Why == JobUndeliverable, "a failure that no node can notice")
	return c
}

// failJob counts a failed attempt at a session's job, and takes the job back. Failures of dead
// letters are not counted, nor are those without a cause.
func (m *Machine) failJob(s *session, number uint64, why Failure) Outcome {
	j := s.jobs()[number]
	if j == nil {
		return Unknown
	}
	if why == 0 {
		m.requeue(j)
		return Applied
	}

	counted, dead := m.countFailure(j, why)
	if dead {
		return Applied
	}

	if m.level >= level.RestingJobs {
		j.noteRejecter(s.work.client)
	}
	if q := j.lane.queue; counted && q.Backoff != Off {
		m.rest(j, q.Backoff, q.MaxBackoff)
	} else {
		m.requeue(j)
	}
	return Applied
}

// countFailure uses up one of a job's attempts, and makes it a dead letter after the last.
func (m *Machine) countFailure(j *job, why Failure) (counted, dead bool) {
	q := j.lane.queue
	if j.lane != &q.live || j.expired(m.time) {
		return false, false
	}

	m.counts.WorkFailures++
	j.failures++
	dead = j.failures >= q.Attempts
	if dead {
		m.makeDeadLetter(j, why)
	}
	return true, dead
}

// makeDeadLetter moves a job that has used up its attempts to the dead letters, if the queue has room.
// The letter replaces the job, so it needs no further room in a share or the cluster.
func (m *Machine) makeDeadLetter(j *job, why Failure) {
	q := j.lane.queue
	m.removeJob(j)
	m.touchForJob(q)

	switch {
	case q.policy != RefuseNew && !q.dead.hasRoom(j.body.message.size()):
		m.dropJob(q, loss.DeadLettersFull)
	case m.level < level.AgreedLimits && !m.roomInAll(j.body, jobOverhead, m.overhead()):
		m.dropJob(q, loss.ClusterFull)
	default:
		letter := m.appendJob(&q.dead, j.body, j.room)
		if m.level >= level.JobDetails {
			letter.deadReason = why
		}
	}
}

// failOldestJobs counts the end of a connection as a failure of its oldest job from each queue, if
// that job was sent (its delivery number is below the argument unsent). The client probably had not
// started on the other jobs. They must not become dead letters just because the oldest job crashes
// every client. If the client is back already, the caller must go on with keepJobs.
func (m *Machine) failOldestJobs(s *session, unsent uint64, isBack bool) {
	if s.work == nil {
		return
	}
	blamed := map[*lane]bool{}
	for _, number := range slices.Sorted(maps.Keys(s.work.jobs)) {
		j := s.work.jobs[number]
		if number >= unsent || blamed[j.lane] {
			continue
		}

		blamed[j.lane] = true
		if isBack && m.mayKeep(j) {
			m.countFailure(j, JobDisconnected)
		} else {
			m.failJob(s, number, JobDisconnected)
		}
	}
}
