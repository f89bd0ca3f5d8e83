// Package bridges owns the replicated state of the bridges: their configuration, owner, position and
// offsets, and what they know of remote retained messages. It judges imports, which package replica
// publishes. Package bridge runs the connections.
package bridges

import (
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// Limits on bridges.
const (
	MaxSources = 4096 // number of sources, such as Kafka partitions, for which one bridge stores offsets

	maxLosses = 8 // number of skipped ranges that one bridge stores
)

// Host is what the bridges need from the state machine.
type Host interface {
	// SettingFits reports whether settings may grow from used by more counted bytes.
	SettingFits(used, more int64) bool
	// Retained returns what is retained on a topic.
	Retained(topic string) Value
	// DiscardRetained removes the retained messages that match a filter.
	DiscardRetained(filter string)
}

// Value is a local retained message.
type Value struct {
	Message  *command.Message // nil if there is none
	ClientID string           // of its publisher
	Index    uint64           // at which it was published
}

// Table holds all bridges.
type Table struct {
	step *step.Step
	host Host

	byName  map[string]*bridge
	filters topic.Trie[*bridge, struct{}]
	view    *View // cached result of Table.View; nil after a change
	bytes   int64 // counted bytes

	filterChanges uint64 // see Table.FilterChanges
}

// New returns an empty table.
func New(s *step.Step, host Host) Table {
	return Table{step: s, host: host, byName: map[string]*bridge{}}
}

// bridge is a bridge in the state.
type bridge struct {
	record.State
	Bridge
	offsets map[string]command.Offset // the offset of the last imported message, by source

	// The local copies of the remote retained messages are up to date; each Advance then
	// updates InStepAt.
	inStep bool

	// Remote retained values that differ from the local ones, by the shortHash of the topic.
	replaced map[uint64]replaced

	// Remote retained values that were delivered without being retained, by Import.Tracked.
	tracked map[uint64]tracked

	sender *command.Sender // all imported messages share it

	unretained unretainedImport // advice for the owner, and not replicated

	// Counted bytes.
	specBytes   int64
	offsetBytes int64
	bytes       int64 // of the whole bridge, at its last recount
}

func (b *bridge) owner() loss.Owner { return loss.Owner{Kind: loss.Bridge, Name: b.Name} }

// recount updates the counted bytes after a bridge has changed.
func (all *Table) recount(b *bridge) {
	all.bytes -= b.bytes
	b.bytes = b.specBytes + b.offsetBytes + int64(len(b.Note)+b.remoteValues()*limit.ReplacedMemory)
	all.bytes += b.bytes
}

func (b *bridge) remoteValues() int { return len(b.replaced) + len(b.tracked) }

func offsetCost(source string) int64 { return int64(limit.OffsetMemory + len(source)) }

func (b *bridge) setOffset(source string, o command.Offset) {
	if _, known := b.offsets[source]; !known {
		b.offsetBytes += offsetCost(source)
	}
	b.offsets[source] = o
}

func (all *Table) add(name string) *bridge {
	b := &bridge{
		offsets:  map[string]command.Offset{},
		replaced: map[uint64]replaced{},
		tracked:  map[uint64]tracked{},
		sender:   &command.Sender{ClientID: Client(name)},
	}
	all.byName[name] = b
	return b
}

func (all *Table) specify(b *bridge, spec *command.BridgeSpec) {
	b.BridgeSpec = *spec
	b.specBytes = spec.Counted()
	for _, filter := range spec.Filters {
		all.filters.Subscribe(filter, b, struct{}{})
	}
}

func (all *Table) changed(b *bridge) effect.Outcome {
	all.step.Meter.Count(len(all.byName), limit.DeliveryPrice) // the view is made anew

	all.touch(b)
	all.view = nil
	return effect.Applied
}

// Free takes all bridges away from a member that has restarted, has left the cluster or was
// declared dead.
func (all *Table) Free(member int) {
	all.step.Meter.Count(len(all.byName), limit.StepPrice)

	for _, b := range all.byName {
		if b.OwnedBy(member) {
			b.Term, b.Owner = 0, 0
			all.changed(b)
		}
	}
}

// touch marks a bridge's record as changed, and counts that.
func (all *Table) touch(b *bridge) {
	all.recount(b)
	all.step.Changes.Touch(b)
	all.step.Meter.CountRehash(len(b.Config) + len(b.Note) + (len(b.offsets)+b.remoteValues())*command.MaxBridgeSource)
}
