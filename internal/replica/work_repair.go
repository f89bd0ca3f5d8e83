package replica

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// RepairQueue purges one batch of a queue's waiting jobs, or resends one of its waiting dead
// letters. It is an operator's command, and exists from level.QueueRepairs on. The outcome is
// Unknown if there is no such queue, and otherwise Result.Queues says how far it has got.
type RepairQueue struct {
	Name string // to purge dead letters, it ends with topic.DeadSuffix

	// Move dead letters to the back of the queue, with fresh attempts, instead of discarding jobs.
	Resend bool

	// Through is 0 in the first batch, and Repair.Through in the others. So the batches leave later
	// messages alone, and come to an end even if resent jobs fail again at once.
	Through uint64
}

// Repair is the result of a RepairQueue.
type Repair struct {
	Done    int    // messages that were purged or resent
	Left    int    // dead letters that still wait, if the queue had no room for the next one
	More    bool   // another batch is needed
	Through uint64 // the queue's serial at the first batch
}

// Append implements Command.
func (c *RepairQueue) Append(dst []byte) []byte {
	dst = append(dst, kindRepairQueue)
	dst = appendString(dst, c.Name)
	dst = append(dst, bit(c.Resend, 1))
	return appendNumbers(dst, c.Through)
}

func (d *decoder) repairQueue() *RepairQueue {
	d.require(level.QueueRepairs)

	c := &RepairQueue{
		Name:    d.laneName(),
		Resend:  d.bool(),
		Through: d.Uvarint(),
	}
	d.check(!c.Resend || topic.ValidQueueName(c.Name), "invalid queue name")
	return c
}

func (c *RepairQueue) apply(m *Machine, res *Result) Outcome {
	l := m.work.lane(c.Name)
	if l == nil || c.Through > l.queue.serial { // then the queue was made anew since the first batch
		return Unknown
	}

	r := &res.queueNews().Repair
	r.Through = cmp.Or(c.Through, l.queue.serial)
	if c.Resend {
		m.resendBatch(l.queue, r)
	} else {
		m.purgeBatch(l, r)
	}
	return Applied
}

func (m *Machine) purgeBatch(l *lane, r *Repair) {
	for j := r.next(l); j != nil; j = r.next(l) {
		m.removeJob(j)
		r.Done++
	}
	m.lose(loss.QueueRemoved, l.owner(), uint64(r.Done))
}

func (m *Machine) resendBatch(q *workQueue, r *Repair) {
	m.changes.touch(q)
	m.meter.countRehash(len(q.filter))

	for j := r.next(&q.dead); j != nil; j = r.next(&q.dead) {
		// The job replaces the dead letter, so it needs no further room in a share or the cluster.
		if !q.live.hasRoom(j.body.message.size()) {
			r.Left = q.dead.view().Waiting
			return
		}

		m.meter.countRehash(j.body.message.size())
		m.removeJob(j)
		m.appendJob(&q.live, j.body, j.room)
		r.Done++
	}
}

// next returns the batch's next job, or nil at its end. It sets More if the batch is full.
func (r *Repair) next(l *lane) *job {
	j := l.oldestUnassigned()
	switch {
	case j == nil || j.serial > r.Through:
		return nil
	case r.Done == jobBatch:
		r.More = true
		return nil
	}
	return j
}

// oldestUnassigned returns the oldest job that waits or rests, or nil.
func (l *lane) oldestUnassigned() (oldest *job) {
	if len(l.waiting) > 0 {
		oldest = l.waiting[0]
	}
	if len(l.resting) > 0 && (oldest == nil || l.resting[0].Before(oldest)) {
		oldest = l.resting[0]
	}
	return oldest
}
