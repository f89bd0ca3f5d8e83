// Package step has what all parts of the state machine need to know of the current transaction, and
// what they all report: its index, times, level and limits; its work, changed records and lost
// messages. It has the state of no part.
package step

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/record"
)

// Step is the transaction that is being applied, or else the last one. A state machine has one Step,
// to which all its parts point.
type Step struct {
	// Only the state machine sets these.
	Index    uint64 // in the stream; 0 before the first transaction
	Time     int64  // steady time in ns, minus Gaps
	Gaps     int64  // what is left out of the cluster's long pauses, in ns
	GapHours int64  // the parts of those pauses that Time includes, in ns
	Outages  int64  // the part of Time in which sessions waited while the cluster did not order, in ns
	Running  int64  // the time on the running clock, in ns (clock.go)
	Level    uint64 // machine level, see package level
	Messages uint32 // number of messages delivered so far at this index

	// Package corrections sets these, and explains the times.
	Shift int64 // consensus time minus steady time, in ns
	Lead  int64 // event time minus consensus time, in ns

	Limits        limit.Limits // InitialLimits, with the values that the members have agreed on
	InitialLimits limit.Limits
	HighestAgreed limit.Values // the highest values that were ever agreed, which the state may still need
	LooseEffects  int          // effect.LooseEffects, except in tests

	// The parts add to these.
	Meter     Meter
	Changes   record.Changes
	Counts    limit.Counts // without the sizes that the parts know themselves
	drops     []loss.Drop
	dropIndex map[dropKey]int // of drops; nil unless there are very many
}

// New returns the Step of an empty state.
func New(limits limit.Limits) Step {
	return Step{Level: level.First, Limits: limits, InitialLimits: limits, LooseEffects: effect.LooseEffects}
}

// ConsensusTime returns the transaction's consensus time, in ns since 1970.
func (s *Step) ConsensusTime() int64 { return s.SteadyTime() + s.Shift }

// SteadyTime returns consensus time without its corrections. Use it for durations and deadlines.
func (s *Step) SteadyTime() int64 { return s.Time + s.Gaps }

// EventTime returns the transaction's time on the scale of the members' events.
func (s *Step) EventTime() int64 { return s.ConsensusTime() + s.Lead }

// SessionTime returns the time by which sessions, delayed wills and idle queues age, in ns.
func (s *Step) SessionTime() int64 { return s.Time - s.Outages }

// BanTime returns the time by which bans age, in ns.
func (s *Step) BanTime() int64 { return s.Time - s.GapHours }

// Position returns the position of the next message of the transaction being applied.
func (s *Step) Position() command.Position {
	if s.Level < level.Positions {
		return command.Position{}
	}
	return command.Position{Index: s.Index, Gaps: s.Gaps + s.Shift, Number: s.Messages}
}

// Author returns the Author to store for a change that the member has submitted.
func (s *Step) Author(member int) record.Author {
	if s.Level < level.Authors {
		return record.Author{}
	}
	return record.AuthorOf(member)
}

// Highest returns the highest value that a limit has ever had.
func (s *Step) Highest(l limit.Limit) int64 {
	return max(s.HighestAgreed[l], s.InitialLimits.Get(l))
}

// IsLowered reports whether a limit has once been higher.
func (s *Step) IsLowered(l limit.Limit) bool { return s.Limits.Get(l) < s.Highest(l) }

// DeliveryOverhead returns the bytes that each delivery adds to Limits.QueuedBytes at the current level.
func (s *Step) DeliveryOverhead() int {
	return limit.OneIf(s.Level >= level.Blocks) * limit.DeliveryOverhead
}
