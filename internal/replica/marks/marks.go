// Package marks keeps what each member has seen of the users of its users.toml, so that the rules of a
// removed user outlast a member's disk. It never chooses between marks, and does not read their
// values. Package login/removed does.
package marks

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// roomFraction is the fraction of the memory bound that one member's marks may take.
const roomFraction = 8

// Host is what the marks need from the state machine.
type Host interface {
	// SettingFits reports whether settings may grow from used by more counted bytes.
	SettingFits(used, more int64) bool
	// MemoryBound returns the counted bytes at which the state stops growing.
	MemoryBound() int64
	// MayMark reports whether a node is a present member, and an administrator.
	MayMark(number int) bool
}

// Table holds the marks.
type Table struct {
	step *step.Step
	host Host

	byName map[string]*entry
	bytes  int64                   // counted bytes, with equal marks once
	held   [event.MaxMembers]int64 // counted bytes by member, as if no two marks were equal
}

// New returns an empty table.
func New(s *step.Step, host Host) Table {
	return Table{step: s, host: host, byName: map[string]*entry{}}
}

// Set executes a SetMarks.
func (all *Table) Set(c *command.SetMarks, res *effect.Result) effect.Outcome {
	forbidden := func(m command.UserMark) bool {
		return m.Member != res.Node && (m.Value != "" || all.host.MayMark(m.Member))
	}
	if slices.ContainsFunc(c.Marks, forbidden) {
		return effect.Invalid
	}
	all.step.CountRecheck()

	outcome := effect.Applied
	for _, m := range c.Marks {
		if !all.set(m, res) {
			outcome = effect.Full
		}
	}
	return outcome
}

// set replaces a member's mark on a name, and reports whether there was room.
func (all *Table) set(m command.UserMark, res *effect.Result) bool {
	e := all.byName[m.Name]
	if e == nil {
		e = &entry{KeyValue: &effect.KeyValue{Key: m.Name}}
	}
	all.step.Meter.Count(1, limit.RecordPrice)
	all.step.Meter.Count(e.Size(), limit.ParsePrice)

	list := Decode(e.Value)
	held := cost(m.Name, len(m.Value)) - cost(m.Name, len(list[m.Member]))
	list[m.Member] = m.Value

	next := &effect.KeyValue{Key: m.Name, Value: list.encode()}
	stored := cost(m.Name, len(next.Value)) - cost(m.Name, len(e.Value))

	// Each member has room of its own, so a liar can use up only that.
	room := all.host.MemoryBound() / roomFraction
	fits := limit.Within(room, all.held[m.Member], int(held)) && all.host.SettingFits(all.bytes, stored)
	if !fits && m.Value != "" {
		return false
	}

	all.held[m.Member] += held
	all.bytes += stored
	e.KeyValue = next
	if len(next.Value) > 0 {
		all.byName[m.Name] = e
		all.step.Changes.Touch(e)
	} else {
		delete(all.byName, m.Name)
		all.step.Changes.Drop(e)
	}

	res.Effects = append(res.Effects, effect.Effect{Kind: effect.Marked, KeyValue: next})
	return true
}

// cost returns the counted bytes of a name with a value of that size.
func cost(name string, size int) int64 {
	if size == 0 {
		return 0
	}
	return int64(len(name) + size + limit.EntryMemory)
}

// CountedBytes returns what the table counts towards the memory bound.
func (all *Table) CountedBytes() int64 { return all.bytes }

// Each calls f with each name and its encoded List, in no particular order.
func (all *Table) Each(f func(*effect.KeyValue)) {
	for _, e := range all.byName {
		f(e.KeyValue)
	}
}
