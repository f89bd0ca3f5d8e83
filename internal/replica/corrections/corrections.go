// Package corrections lets consensus time follow a correction of the members' system clocks
// (docs/internals/decisions/0028-corrections.md).
//
// A node's own clock ignores such a correction. Instead, members report what their system clocks
// show. If more of them than may be faulty are ahead of consensus time, that steps forward. It steps
// back only after an operator has asked. A step changes the times that people see, and is no elapsed
// time. So there are three times:
//
//	consensus time  the time of messages; it has all steps
//	steady time     the time by which everything ages; it has no step
//	event time      the time in the members' events; it has the steps forward, and never goes back
//
// All three are equal until the first step.
package corrections

import (
	"cmp"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/container"
)

// All are in ns.
const (
	// MinStep is the difference between two clocks up to which neither is wrong.
	MinStep = int64(2 * time.Second)

	// lifetime is how long a report or an operator's request counts, in steady time. So faults of
	// different members at different times do not add up.
	lifetime = int64(30 * time.Second)

	// agreement is how far apart clocks may be that count as equal for a step back.
	agreement = int64(time.Minute)

	// longestEstimate is how long a clock is assumed to run on after its report. Members report more
	// often. More could make a step too long, if steady time has jumped.
	longestEstimate = int64(6 * time.Second)
)

// Host is what the corrections need from the state machine.
type Host interface {
	// Members returns the size of the present list of members.
	Members() event.Members
}

// report is what a member's system clock showed at a steady time.
type report struct {
	member int
	clock  int64
	at     int64

	answers int64 // see ReportClock.Answers
}

// Restore is a point from which the stream has continued anew.
type Restore struct {
	command.Restored
	Noted int64 // the consensus time of that command, which tells restores of one backup apart
}

// Table has the past corrections, and the reports that may lead to the next one.
type Table struct {
	record.State
	step *step.Step // has Shift and Lead
	host Host

	list    List
	reports []report // sorted by member
	askedAt int64    // the steady time of an operator's open request, or 0

	// The step that the next transaction begins with. So each transaction has only one time.
	pending int64

	restored Restore // the latest; zero if there was none
}

// New returns an empty table.
func New(s *step.Step, host Host) Table { return Table{step: s, host: host} }

// Needed returns how many members must report a clock that is ahead. One must be correct. And where
// none may fail, one wrong clock must not outvote the others.
func Needed(members event.Members) int { return max(members.Faulty()+1, min(int(members), 2)) }

// Ask opens an operator's request.
func (all *Table) Ask() effect.Outcome {
	all.askedAt = all.step.SteadyTime()
	all.step.Changes.Touch(all)
	return effect.Applied
}

// Report replaces a member's report, and decides on a step.
func (all *Table) Report(member int, c *command.ReportClock) effect.Outcome {
	all.step.Meter.Count(1, limit.RecordPrice)
	all.step.Meter.Count(len(all.reports), limit.RecipientPrice)
	all.step.Changes.Touch(all)

	all.reports = slices.DeleteFunc(all.reports, func(r report) bool { return r.member == member || !all.counts(r.at) })
	all.reports = append(all.reports, report{member, c.Time, all.step.SteadyTime(), c.Answers})
	slices.SortFunc(all.reports, func(a, b report) int { return cmp.Compare(a.member, b.member) })

	back, answered := all.stepBack()
	all.pending = cmp.Or(all.stepForward(), back)
	if all.pending != 0 || answered {
		all.Forget()
	}
	return effect.Applied
}

// stepForward returns how far a correct member's clock is ahead at least, or 0 if that needs no step.
func (all *Table) stepForward() int64 {
	needed := Needed(all.host.Members())
	if len(all.reports) < needed {
		return 0
	}

	differences := container.Map(all.reports, all.aheadBy)
	slices.Sort(differences)

	ahead := differences[len(differences)-needed]
	if ahead <= MinStep || ahead > command.MaxTime-all.step.EventTime() {
		return 0
	}
	return ahead
}

// stepBack reports whether the answers to an operator's request are complete. If the clocks of a
// supermajority agree and are behind, it returns the step to their median, which lies between correct
// members' clocks. The other members are then too few to take it back.
func (all *Table) stepBack() (by int64, answered bool) {
	if all.Asked() == 0 {
		return 0, false
	}

	// A clock may have been read right after the request, however late its report is ordered.
	since := all.step.SteadyTime() - all.askedAt
	var behind []int64
	others := 0
	for _, r := range all.reports {
		switch ahead := r.clock + since - all.step.ConsensusTime(); {
		case r.answers != all.askedAt:
		case ahead < -MinStep:
			behind = append(behind, ahead)
		default:
			others++
		}
	}

	members := all.host.Members()
	quorum := members.Quorum()
	slices.Sort(behind)
	for first := range len(behind) - quorum + 1 {
		if behind[first+quorum-1]-behind[first] <= agreement {
			return behind[first+quorum/2], true
		}
	}
	return 0, others > int(members)-quorum || others+len(behind) == int(members)
}

// counts reports whether something from that steady time still counts.
func (all *Table) counts(at int64) bool { return all.step.SteadyTime()-at < lifetime }

// aheadBy returns how far a reported clock is ahead of consensus time.
func (all *Table) aheadBy(r report) int64 {
	since := min(all.step.SteadyTime()-r.at, longestEstimate)
	return r.clock + since - all.step.ConsensusTime()
}

// Forget drops the reports and the operator's request, as when the members change.
func (all *Table) Forget() {
	if len(all.reports) > 0 || all.askedAt != 0 {
		all.reports = nil
		all.askedAt = 0
		all.step.Changes.Touch(all)
	}
}

// Asked returns the steady time of an operator's request that waits for the members' reports, or 0.
func (all *Table) Asked() int64 {
	if !all.counts(all.askedAt) {
		return 0
	}
	return all.askedAt
}

// Proposed reports whether a member has just reported a clock that is ahead.
func (all *Table) Proposed() bool {
	return slices.ContainsFunc(all.reports, func(r report) bool { return all.counts(r.at) && all.aheadBy(r) > MinStep })
}

// Pending reports whether the next transaction must call TakeStep.
func (all *Table) Pending() bool { return all.pending != 0 }

// TakeStep makes the step that the last transaction has decided on.
func (all *Table) TakeStep() {
	from := all.step.ConsensusTime()
	all.list = all.list.with(all.step.Index, from, from+all.pending)
	all.setTimes()

	all.pending = 0
	all.step.Changes.Touch(all)
}

// setTimes passes the sums of all steps on to the other parts.
func (all *Table) setTimes() {
	last := all.list.Last()
	all.step.Shift = last.Shift
	all.step.Lead = last.Lead
}

// List returns the past corrections.
func (all *Table) List() List { return all.list }

// NoteRestore remembers from where the stream was restored.
func (all *Table) NoteRestore(c *command.Restored) effect.Outcome {
	if c.Index >= all.step.Index || *c == all.restored.Restored {
		return effect.Unknown
	}

	all.step.Meter.Count(1, limit.RecordPrice)
	all.restored = Restore{Restored: *c, Noted: all.step.ConsensusTime()}
	all.step.Changes.Touch(all)
	return effect.Applied
}

// LastRestore returns from where the stream was last restored. The index is 0 if that is unknown.
func (all *Table) LastRestore() Restore { return all.restored }
