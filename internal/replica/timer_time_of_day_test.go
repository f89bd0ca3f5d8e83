package replica_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// setAt sets a timer for a time of day, on a node whose clock is so far ahead of consensus time.
func (x *timed) setAt(topic string, delay, ahead time.Duration) {
	x.do(&command.Tick{})
	x.do(later(1, topic, command.Timer{Name: topic, Delay: delay, At: x.ConsensusTime() + int64(ahead+delay)}))
}

// firesAfter checks that a timer fires when the cluster has run for so long, give or take a beat.
func (x *timed) firesAfter(d time.Duration, topic string) {
	x.t.Helper()
	const beat = 11 * time.Second

	x.idle(d - beat)
	x.hasFired()
	x.idle(beat + 100*time.Millisecond)
	x.hasFired(topic)
}

// stepBy lets all members report clocks that are so far ahead.
func (x *timed) stepBy(d time.Duration) {
	x.do(&command.SetTime{})
	clock := x.ConsensusTime() + int64(d)
	for member := range 3 {
		x.apply(member, &command.ReportClock{Time: clock, Answers: x.Corrections().Asked()})
		x.now = x.EventTime() + 1 // the nodes' clocks follow
	}
	x.do(&command.Tick{})
	x.now = x.EventTime() + 1
}

func TestOnlyATimeOfDayCountsAnOutage(t *testing.T) {
	for _, outage := range []time.Duration{time.Minute, 5 * time.Hour} {
		x := newTimed(t, limit.Defaults)
		x.setAt("at", outage+time.Minute, 0)
		x.do(later(1, "delay", command.Timer{Delay: 2 * time.Minute}))

		x.now += int64(outage)
		x.firesAfter(time.Minute, "at")
		x.firesAfter(time.Minute, "delay")
	}
}

func TestATimeOfDayThatAnOutageHasPassedWaitsForItsReplacement(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.setAt("kept", time.Minute, 0)
	x.setAt("replaced", time.Minute, 0)

	x.now += int64(time.Hour)
	x.setAt("replaced", time.Hour, 0)
	x.hasFired()
	x.idle(2 * time.Second)
	x.hasFired("kept")
}

func TestTimesOfDayAndDelaysFireInOneOrder(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	var want []string
	for i := range 6 {
		want = append(want, fmt.Sprint(i))
		if delay := time.Minute + time.Duration(i)*time.Millisecond; i%2 == 0 {
			x.setAt(want[i], delay, 0)
		} else {
			x.do(later(1, want[i], command.Timer{Delay: delay}))
		}
	}

	x.idle(time.Minute - 10*time.Millisecond)
	x.now += int64(100 * time.Millisecond)
	x.do(&command.Tick{})
	x.hasFired(want...)
}

// The node's clock has been corrected before the timer is set, or is corrected afterwards.
func TestATimeOfDayIsRightAfterAStep(t *testing.T) {
	for _, step := range []time.Duration{3 * time.Minute, -3 * time.Minute} {
		for _, ahead := range []time.Duration{0, step} {
			x := newTimed(t, limit.Defaults)
			x.now += int64(1000 * time.Hour)
			x.setAt("at", 4*time.Minute+step-ahead, ahead)
			x.do(later(1, "delay", command.Timer{Delay: 5 * time.Minute}))

			x.stepBy(step)
			x.firesAfter(4*time.Minute, "at")
			x.firesAfter(time.Minute, "delay")
		}
	}
}

// Consensus time is far behind, and jumps when the machines boot with right clocks.
func TestAJumpToTheNodesClockMakesNoTimeOfDayEarly(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.setAt("at", time.Minute, 8*time.Hour)
	x.now += int64(8 * time.Hour)
	x.firesAfter(time.Minute, "at")
}

func TestARestoredTimeOfDayKeepsTheTimeThatItHadLeft(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.setAt("at", time.Minute, 0)
	restored := &command.Restored{Index: x.Index(), Time: x.ConsensusTime()}

	x.now += int64(50 * time.Hour)
	x.do(&command.Tick{})
	x.do(restored)
	x.stepBy(time.Hour)
	x.firesAfter(time.Minute, "at")
}
