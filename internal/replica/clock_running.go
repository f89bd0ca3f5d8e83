package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// runningClock is the record of the running clock, which package step describes.
type runningClock struct {
	record.State
	step      *step.Step // has the time
	submitter int        // the member that carried the last transaction, and so is probably up; not replicated
}

// needsClock reports whether anything waits for the running clock. It must be cheap, because it is
// called for every transaction.
func (m *Machine) needsClock() bool {
	return !m.once.Empty() || m.timers.NeedsClock() || m.claims.NeedsClock() || m.work.needsClock() ||
		m.ReviewsSessions()
}

// Beat returns the time, in ns after Time, within which the running clock expects the next
// transaction, and the member that should submit it. Ok is false if nothing waits for that clock.
func (m *Machine) Beat() (beat int64, node int, ok bool) {
	next := min(m.once.Due(), m.timers.Due(), m.claims.Due(), m.work.nextDue(), m.trust.review.due())
	left := max(0, next-m.step.Running)
	return step.Beat(left), m.running.submitter, m.needsClock()
}

// run advances the running clock by the consensus time that has passed since the last transaction.
func (m *Machine) run(passed int64) {
	beat, _, _ := m.Beat()
	m.step.Running += min(passed, beat+step.BeatSlack)
	m.step.Changes.Touch(&m.running)
	if passed > beat+step.BeatSlack {
		m.timers.Hold(passed - beat - step.BeatSlack)
	}
}

func (*runningClock) AppendKey(dst []byte) []byte { return append(dst, record.KindClock) }
func (c *runningClock) AppendValue(dst []byte) []byte {
	return codec.AppendNumbers(dst, uint64(c.step.Running))
}

func (l *loader) runningClock() record.Record {
	c := &l.machine.running
	c.step.Running = l.Time()

	l.Require(level.RunningClock)
	l.Check(c.step.Running > 0, "the running clock's time is not positive")
	return c
}
