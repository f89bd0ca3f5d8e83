package replica

import (
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Limits on bridges.
const (
	MaxBridges       = 128
	MaxBridgeName    = 64
	MaxBridgeConfig  = 16 << 10 // bytes
	MaxBridgeFilters = 64
	MaxBridgeFilter  = 1024      // bytes
	MaxBridgeSources = 4096      // number of sources, such as Kafka partitions, for which one bridge stores offsets
	MaxBridgeSource  = 512       // bytes
	MaxBridgeNote    = 128 << 10 // bytes

	maxLosses = 8 // number of skipped ranges that one bridge stores
)

// BridgeSpec is the configuration of a bridge.
type BridgeSpec struct {
	Name    string
	Config  string   // the state machine does not interpret it
	Sends   bool     // the bridge sends messages to the remote system, and so has a position in the stream
	Filters []string // topic filters of the messages that the bridge sends
}

func (s *BridgeSpec) equal(t *BridgeSpec) bool {
	return s.Name == t.Name && s.Config == t.Config && s.Sends == t.Sends && slices.Equal(s.Filters, t.Filters)
}

// Bridge is the replicated state of a connection to a remote system (docs/bridges.md). One node at
// a time owns the bridge. The owner sends the messages of the stream to the remote system, starting
// at the bridge's position.
type Bridge struct {
	BridgeSpec
	Paused   bool
	Term     uint64 // index of the transaction with which the owner claimed the bridge; 0 if there is no owner
	Owner    int    // member number of the owner; 0 if Term is 0
	Position uint64 // the first index that the bridge has not finished sending; 0 if Sends is false
	Lost     uint64 // total number of indexes that the bridge has skipped
	Losses   []Loss // the most recently skipped ranges, oldest first
	Note     string // data that the owner stores for the next owner

	// The last index at which the bridge's copies of the remote retained messages were up to date;
	// 0 if they never were.
	InStepAt uint64

	// These are separate, so that pausing a suspicious bridge does not hide who configured it.
	Author    Author // last changed the BridgeSpec
	SteeredBy Author // last paused or resumed the bridge
}

// Loss is a range of indexes that a bridge has skipped.
type Loss struct {
	First, Last uint64
	Cause       LossCause
}

// LossCause says why indexes were skipped.
type LossCause byte

// Causes of losses.
const (
	ByOperator LossCause = iota
	AtLimit              // the backlog was too large
	Gone                 // no member has the indexes in its history any more
	lossCauses
)

// Bridges is an immutable view of all bridges.
type Bridges struct {
	All  []Bridge // sorted by name
	Held uint64   // the lowest position of any bridge that sends; 0 if there is none
}

// Offset is a position in a source of the remote system, such as a Kafka partition. Offsets are
// compared element by element.
type Offset [2]uint64

// BridgeClient returns the client ID under which a bridge publishes. No client on the network can
// have it.
func BridgeClient(name string) string { return topic.ProgramPrefix + "bridge/" + name }

// A message that a bridge cannot pass on is retained on a topic below RefusedPrefix. Its first user
// property named RefusedFrom has the original topic.
const (
	RefusedPrefix = "$foxmq/refused/"
	RefusedFrom   = "foxmq-topic"
)

// RefusedTopics returns the prefix of the topics that retain the messages that a bridge could not
// pass on.
func RefusedTopics(name string) string { return RefusedPrefix + name + "/" }

type bridges struct {
	byName  map[string]*bridge
	filters topic.Trie[*bridge, struct{}]
	view    *Bridges // cached result of Machine.Bridges; nil after a change
	bytes   int64    // counted bytes

	filterChanges uint64 // see Machine.StreamConsumerChanges
}

// bridge is a bridge in the state.
type bridge struct {
	recordState
	Bridge
	offsets map[string]Offset // the offset of the last imported message, by source

	// The local copies of the remote retained messages are up to date; each Advance then
	// updates InStepAt.
	inStep bool

	// Remote retained values that differ from the local ones, by the shortHash of the topic.
	replaced map[uint64]replaced

	publisher session // a session without a client, used as the publisher of imported messages

	unretained unretainedImport // advice for the owner, and not replicated

	// Counted bytes.
	specBytes   int64
	offsetBytes int64
	bytes       int64 // of the whole bridge, at its last recount
}

// recount updates the counted bytes after a bridge has changed.
func (all *bridges) recount(b *bridge) {
	all.bytes -= b.bytes
	b.bytes = b.specBytes + b.offsetBytes + int64(len(b.Note)+len(b.replaced)*replacedMemory)
	all.bytes += b.bytes
}

func offsetCost(source string) int64 { return int64(offsetMemory + len(source)) }

func (b *bridge) setOffset(source string, o Offset) {
	if _, known := b.offsets[source]; !known {
		b.offsetBytes += offsetCost(source)
	}
	b.offsets[source] = o
}

func (all *bridges) add(name string) *bridge {
	b := &bridge{
		offsets:   map[string]Offset{},
		replaced:  map[uint64]replaced{},
		publisher: session{client: BridgeClient(name)},
	}
	all.byName[name] = b
	return b
}

func (all *bridges) specify(b *bridge, spec *BridgeSpec) {
	b.BridgeSpec = *spec
	b.specBytes = spec.counted()
	for _, filter := range spec.Filters {
		all.filters.Subscribe(filter, b, struct{}{})
	}
}

func (m *Machine) changedBridge(b *bridge) Outcome {
	m.meter.count(len(m.bridges.byName), deliveryPrice) // the view is made anew

	m.touchBridge(b)
	m.bridges.view = nil
	return Applied
}

// freeBridges takes all bridges away from a member that has restarted, has left the cluster or was
// declared dead.
func (m *Machine) freeBridges(member int) {
	m.meter.count(len(m.bridges.byName), stepPrice)

	for _, b := range m.bridges.byName {
		if b.OwnedBy(member) {
			b.Term, b.Owner = 0, 0
			m.changedBridge(b)
		}
	}
}

// OwnedBy reports whether the member owns the bridge.
func (b *Bridge) OwnedBy(member int) bool { return b.Term != 0 && b.Owner == member }

// Serves reports whether a member has client connections or owns bridges. Such a member needs
// to be declared dead when it fails, so that its connections end and its bridges get new owners.
func (m *Machine) Serves(member int) bool {
	return m.Connections(member) > 0 ||
		slices.ContainsFunc(m.Bridges().All, func(b Bridge) bool { return b.OwnedBy(member) })
}

// Bridges returns the bridges. It returns the same pointer until one of them changes.
func (m *Machine) Bridges() *Bridges {
	s := &m.bridges
	if s.view != nil {
		return s.view
	}
	s.view = &Bridges{}
	for _, name := range slices.Sorted(maps.Keys(s.byName)) {
		b := s.byName[name]
		s.view.All = append(s.view.All, b.Bridge)
		if b.Sends && (s.view.Held == 0 || b.Position < s.view.Held) {
			s.view.Held = b.Position
		}
	}
	return s.view
}

// Bridged reports whether any bridge sends messages on the topic.
func (m *Machine) Bridged(name string) (found bool) {
	m.bridges.filters.Match(name, func(*bridge, struct{}) { found = true })
	return found || strings.HasPrefix(name, ResendPrefix)
}

// BridgeOffsets calls f for each source of a bridge, in no particular order, with the offset of the
// last message imported from it.
func (m *Machine) BridgeOffsets(name string, f func(source string, last Offset)) {
	if b := m.bridges.byName[name]; b != nil {
		for source, last := range b.offsets {
			f(source, last)
		}
	}
}
