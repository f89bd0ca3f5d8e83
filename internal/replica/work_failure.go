package replica

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// failJob counts a failed attempt at a session's job, and takes the job back. Failures of dead
// letters are not counted, nor are those without a cause.
func (m *Machine) failJob(s *session, number uint64, why command.Failure) effect.Outcome {
	j := s.jobs()[number]
	if j == nil {
		return effect.Unknown
	}
	if why == 0 {
		m.requeue(j)
		return effect.Applied
	}

	counted, dead := m.countFailure(j, why)
	if dead {
		return effect.Applied
	}

	if m.step.Level >= level.RestingJobs {
		j.noteRejecter(s.work.client)
	}
	if q := j.lane.queue; counted && q.Backoff != command.Off {
		m.work.rest(j, q.Backoff, q.MaxBackoff)
	} else {
		m.requeue(j)
	}
	return effect.Applied
}

// countFailure uses up one of a job's attempts, and makes it a dead letter after the last.
func (m *Machine) countFailure(j *job, why command.Failure) (counted, dead bool) {
	q := j.lane.queue
	if j.lane != &q.live || j.expired(m.step.Time) {
		return false, false
	}

	m.step.Counts.WorkFailures++
	if j.takeSpareAttempt(why) {
		return true, false
	}

	j.failures++
	dead = j.failures >= q.Attempts
	if dead {
		m.makeDeadLetter(j, why)
	}
	return true, dead
}

// makeDeadLetter moves a job that has used up its attempts to the dead letters, if the queue has room.
// The letter replaces the job, so it needs no further room in a share or the cluster.
func (m *Machine) makeDeadLetter(j *job, why command.Failure) {
	q := j.lane.queue
	m.removeJob(j)
	m.work.touchForJob(q)

	switch {
	case q.policy != command.RefuseNew && !q.dead.hasRoom(j.body.message.Size()):
		m.work.dropJob(q, loss.DeadLettersFull)
	case m.step.Level < level.AgreedLimits && !m.waiting.roomInAll(j.body, jobOverhead, m.step.DeliveryOverhead()):
		m.work.dropJob(q, loss.ClusterFull)
	default:
		letter := m.appendJob(&q.dead, j.body, j.room)
		if m.step.Level >= level.JobDetails {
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
		if number >= unsent {
			continue
		}
		if blamed[j.lane] {
			// It may be the cause, and must wait longer for an empty worker. A kept job gets no such chance.
			if !isBack || !m.work.mayKeep(j) {
				j.pardon()
			}
			continue
		}

		blamed[j.lane] = true
		if j.needsRunAlone() {
			j.pardon()
			m.requeue(j)
			continue
		}

		j.noteFurtherCrash()
		m.work.isolate(j)
		if isBack && m.work.mayKeep(j) {
			m.countFailure(j, command.JobDisconnected)
		} else {
			m.failJob(s, number, command.JobDisconnected)
		}
	}
}
