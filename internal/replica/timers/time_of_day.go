package timers

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// A timer for a time of day must not be late by an outage, so its deadline is in steady time. The
// node has turned the time into a delay by its own clock. The timer keeps the time as well, for the
// moment when consensus time is corrected.

// longestSkew is how far a node's clock may be ahead of consensus time, in ns, for outages to count.
// Beyond that, consensus time may be wrong, and its jump to the right time would look like an outage.
const longestSkew = int64(time.Minute)

// setTimeOfDay gives a new timer its deadline, and returns its agenda.
func (all *Table) setTimeOfDay(t *delayed, in *command.Timer, lag int64) *agenda {
	t.timeOfDay = in.At

	skew := in.At - int64(in.Delay) - all.step.ConsensusTime()
	if skew > longestSkew {
		return &all.running
	}

	// A jump that makes up for a standstill must not make it early.
	t.at = all.step.SteadyTime() + int64(in.Delay) + min(lag, max(0, skew))
	return &all.steady
}

// FollowStep is called after a correction, when consensus time is right. Whatever clock has converted
// a time of day, the timer is then due at that time.
func (all *Table) FollowStep() {
	for _, t := range all.byID {
		if t.timeOfDay != 0 {
			all.move(t, &all.steady, max(0, t.timeOfDay-all.step.Shift))
		}
	}
}

// KeepTimeLeft is called after a restore. It takes back the outage that has just ended, and turns
// times of day into delays. Otherwise an old backup would publish all its timers at once.
func (all *Table) KeepTimeLeft() {
	outage := all.lastStall
	if all.step.Running >= all.heldUntil { // that stall is not the restore's
		outage = 0
	}

	all.step.Meter.Count(len(all.byID), limit.StepPrice)
	for _, t := range all.byID {
		if t.timeOfDay == 0 {
			continue
		}

		at := all.onRunningClock(t.line.agenda, t.at)
		if t.line.agenda.isSteady {
			at += outage
		}
		t.timeOfDay = 0
		all.move(t, &all.running, max(0, at))
	}
}

// move gives a timer another deadline.
func (all *Table) move(t *delayed, to *agenda, at int64) {
	all.step.Meter.Count(1, limit.RecordPrice)

	space := t.line.Namespace
	all.Unschedule(&t.Alarm)
	t.at = at
	t.turn = 0
	to.add(space, &t.Alarm)
	all.step.Changes.Touch(t)
}

// onRunningClock converts a time of an agenda to the running clock, unless the cluster stalls.
func (all *Table) onRunningClock(g *agenda, at int64) int64 {
	if g.isSteady {
		return at - all.step.SteadyTime() + all.step.Running
	}
	return at
}
