package history

import (
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

const (
	// MaxSegment is the size at which a segment is sealed (closed for appending). It is sealed earlier
	// at the fraction 1/segmentsPerLimit of Config.Size or Age.
	MaxSegment       = 1 << 20
	segmentsPerLimit = 16
	// DefaultUnsaved is the default of Config.Unsaved.
	DefaultUnsaved = 128 << 20
)

func (s *Store) segmentSize() int64 {
	if s.cfg.Size == 0 {
		return MaxSegment
	}
	return min(MaxSegment, s.cfg.Size/segmentsPerLimit)
}

// Resume removes the entries that are newer than the state with which the node starts. It is called
// once, before Append.
func (s *Store) Resume(m *replica.Machine) {
	s.disk.Lock()
	defer s.disk.Unlock()
	for _, g := range slices.Backward(slices.Clone(s.segments[s.search(m.Index()+1):])) {
		if g.first > m.Index() {
			s.drop(g)
		} else if err := s.rewrite(g, m.Index(), unchanged); err != nil {
			s.dropDamaged(g, err)
		}
	}
	s.noteCorrections(m)
	s.dropIfOtherStream(m.Index()+1, m.Tree())
	m.Entries(s.noteErasure)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resumed = true
	s.advance(m, s.cfg.Held(m))
}

// dropIfOtherStream removes all segments before an index if they belong to a different stream. It
// detects that by hashing them: the result must be the given edge of the Merkle tree (the hashes
// along its right side). Streams differ when the cluster was restored to an earlier state and has
// used the same indexes again. The caller holds s.disk.
func (s *Store) dropIfOtherStream(index uint64, edge merkle.Edge) {
	s.mu.Lock()
	i := s.search(index - 1)
	if i == len(s.segments) || s.segments[i].last != index-1 {
		s.mu.Unlock()
		return
	}
	older, before := slices.Clone(s.segments[:i+1]), *s.segments[i]
	s.mu.Unlock()
	if s.read(&before) != nil || before.leadsTo(edge) {
		return
	}
	s.cfg.Log.Warn("older history is of another stream; removed it", zap.Uint64("last", before.last))
	for _, g := range older {
		s.drop(g)
	}
}

// Append records the transaction that the state machine has just applied.
func (s *Store) Append(m *replica.Machine, r *effect.Result) {
	for i := range r.Effects {
		if e := &r.Effects[i]; e.Kind == effect.Changed {
			s.noteErasure(e.KeyValue)
		}
	}
	if r.Shift != s.shift {
		s.noteCorrections(m)
	}
	held := s.cfg.Held(m)
	if !s.recording && held == 0 {
		s.last.Store(r.Index)
		return
	}
	r.Entry(&s.entry)
	for i := range s.entry.Items {
		if item := &s.entry.Items[i]; item.Kind == leaf.Message && !s.needs(m, item.Topic) {
			s.hasher.Erase(item)
		}
	}
	if s.sealedOne.Load() && m.WantsBacklogs() {
		s.sealedOne.Store(false)
		s.awaitDisk()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.recording {
		if !s.open.inTree() && r.InTree {
			s.begin(newSegment(r.Index, max(s.open.after, s.open.until), true, &merkle.Edge{}))
		}
		if s.followsLongPause(r) {
			s.rotate()
		}
		s.open.add(&s.entry, m.Tree)
	}
	clear(s.entry.Items)
	s.advance(m, held)
}

// advance records the state machine's index, and opens or seals a segment for the next index if
// needed. The caller holds mu.
func (s *Store) advance(m *replica.Machine, held uint64) {
	s.last.Store(m.Index())
	s.held.Store(held)
	s.recording = s.Keeps() || held > 0
	if !s.recording {
		s.seal()
	} else if s.open == nil || s.open.size >= s.segmentSize() {
		edge := m.Tree()
		s.begin(newSegment(m.Index()+1, m.ConsensusTime(), edge.Size > 0, &edge))
	}
	s.notify()
}

// begin seals the open segment and opens another. The caller holds mu.
func (s *Store) begin(g *segment) {
	if s.open != nil {
		g.data = slices.Grow(g.data, min(len(s.open.data), MaxSegment)+4096)
	}
	s.seal()
	s.open, s.segments = g, append(s.segments, g)
}

// rotate seals the open segment and opens a new one, without waiting for a transaction. The caller
// holds mu.
func (s *Store) rotate() {
	g := s.open
	edge, _ := g.tree(g.last+1, nil) // cannot fail: the data was built in memory, so it is well-formed
	s.begin(newSegment(g.last+1, g.until, g.inTree(), &edge))
}

// seal queues the open segment for Run to write. If Config.Unsaved bytes are queued, it discards the
// segment instead. The caller holds mu.
func (s *Store) seal() {
	g := s.open
	if g == nil {
		return
	}
	s.open = nil
	s.sealedOne.Store(true)
	if !g.empty() && (s.unsavedBytes() < s.cfg.Unsaved || g.file != "") {
		s.unsaved, s.sealed = append(s.unsaved, g), s.sealed+g.size
		s.work.Raise()
		return
	}
	s.segments = s.segments[:len(s.segments)-1]
	s.catalogs.remove(g)
	if !g.empty() {
		s.counts.Lost++
	}
}
