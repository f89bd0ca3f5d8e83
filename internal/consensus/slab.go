package consensus

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// handle is the index of a vertex. Handle 0 means none: its vertex sees nothing, is never modified,
// and has round −∞, the round of events that take no part in elections.
type handle int32

// vertex is an event that still affects consensus, with values such as its round, which are
// computed again after each decided round. Further values are in its rows in the slab.
// docs/internals/consensus.md defines the terms in sections Rounds and Seeing.
type vertex struct {
	event   *event.Event
	creator int
	birth   uint64
	self    handle // the creator's previous event (self-parent), 0 if not linked
	parents int    // number of links in the parents row, which are in the event's order

	round            int64
	parentRound      int64 // highest round of its parents
	generation       int32 // 0 if its round is −∞, else one more than the highest generation of its parents
	firstSelfWitness handle
	firstWitness     handle
	descends         bool // it is a judge of the latest decided round or descends from one

	judge   bool // it is a judge of the latest decided round
	ordered bool
	gone    bool  // about to be released
	voter   int32 // index among the voters of the current election
	inRound int32 // while a decided round orders the event: 1 + the highest inRound of its parents; 0 at other times
	depth   int32 // generation counting all linked ancestors; only for the test mutation RetainedGeneration
}

// The rows of a vertex. Each has one handle per member.
const (
	parentsRow  = iota
	lastSee     // by member: the latest event that the vertex sees, on the branch that Engine.see chooses
	firstSee    // by member: the witness that opens the round of the lastSee entry, on that entry's self-chain
	stronglySee // by member: the witness of the parent round that the vertex strongly sees
	rowKinds
)

// slab allocates vertices from contiguous memory and reuses released ones.
type slab struct {
	members  int
	vertices []vertex
	rows     []handle // for each vertex: rowKinds rows, each with one handle per member
	free     []handle
}

func newSlab(members int) slab {
	s := slab{members: members}
	none := s.alloc()
	s.vertices[none] = vertex{round: NegInf, parentRound: NegInf}
	return s
}

// alloc returns a vertex without parents. The contents of its rows are undefined. Pointers to
// vertices become invalid.
func (s *slab) alloc() handle {
	if last := len(s.free) - 1; last >= 0 {
		h := s.free[last]
		s.free = s.free[:last]
		return h
	}

	h := handle(len(s.vertices))
	s.vertices = append(s.vertices, vertex{})
	size := rowKinds * s.members
	s.rows = slices.Grow(s.rows, size)[:len(s.vertices)*size]
	return h
}

// release frees a vertex. No other vertex may refer to it.
func (s *slab) release(h handle) {
	s.vertices[h] = vertex{}
	s.free = append(s.free, h)
}

// row returns one row of a vertex, valid until the next alloc.
func (s *slab) row(h handle, kind int) []handle {
	i := (int(h)*rowKinds + kind) * s.members
	return s.rows[i : i+s.members : i+s.members]
}

// parents returns the links of a vertex, in the event's order.
func (s *slab) parents(h handle) []handle { return s.row(h, parentsRow)[:s.vertices[h].parents] }

func (s *slab) addParent(h, parent handle) {
	v := &s.vertices[h]
	s.row(h, parentsRow)[v.parents] = parent
	v.parents++
	if s.vertices[parent].creator == v.creator {
		v.self = parent
	}
}

// unlink removes the links to the parents for which drop returns true.
func (s *slab) unlink(h handle, drop func(*vertex) bool) {
	v := &s.vertices[h]
	kept := slices.DeleteFunc(s.parents(h), func(p handle) bool { return drop(&s.vertices[p]) })
	v.parents = len(kept)
	if drop(&s.vertices[v.self]) {
		v.self = 0
	}
}

// witness reports whether a vertex is the first event of its round on its creator's branch.
func (s *slab) witness(h handle) bool { return h != 0 && s.vertices[h].firstSelfWitness == h }
