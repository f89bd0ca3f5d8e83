package history

import (
	"fmt"
	"slices"
	"sort"

	"github.com/foxmq/foxmq/internal/util/container"
)

// Range is a range of indexes.
type Range struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// GapError means that this node lacks the indexes from From up to the one before Next.
type GapError struct{ From, Next uint64 }

func (e *GapError) Error() string {
	return fmt.Sprintf("index %d is not in the history; the first index after it is %d", e.From, e.Next)
}

// Ranges returns the ranges of indexes that this node has, ascending.
func (s *Store) Ranges() []Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ranges()
}

// ranges implements Ranges. The caller holds mu.
func (s *Store) ranges() []Range {
	all := []Range{}
	for _, g := range s.segments {
		if n := len(all); n > 0 && all[n-1].Last+1 == g.first {
			all[n-1].Last = g.last
		} else if !g.empty() {
			all = append(all, Range{g.first, g.last})
		}
	}
	return all
}

// Bytes returns the size of the segment that contains the index, and of all later ones.
func (s *Store) Bytes(from uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return container.Sum(s.segments[s.search(from):], func(g *segment) int64 { return g.size })
}

// Outgrows reports whether the segment that contains the index and all later segments take more
// than a quarter of Config.Size.
func (s *Store) Outgrows(index uint64) bool { return s.cfg.Size > 0 && s.Bytes(index) > s.cfg.Size/4 }

// Within returns the lowest index such that its segment and all later ones together do not exceed
// the given size.
func (s *Store) Within(bytes int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range slices.Backward(s.segments) {
		bytes -= g.size
		if bytes < 0 {
			return g.last + 1
		}
	}
	return 1
}

// Before returns the highest index at a segment boundary such that all earlier entries were ordered
// before the given event time; see package corrections.
func (s *Store) Before(time int64) uint64 { return s.before(time, s.Corrections().Event) }

// before is Before for any scale on which times rise.
func (s *Store) before(time int64, convert func(index uint64, consensus int64) int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	i := sort.Search(len(s.segments), func(i int) bool {
		g := s.segments[i]
		return g.empty() || convert(g.last, g.until) >= time
	})
	switch {
	case i < len(s.segments) && convert(s.segments[i].first-1, s.segments[i].after) < time:
		return s.segments[i].first
	case i > 0:
		return s.segments[i-1].last + 1
	}
	return 1
}

// Stats are the statistics of a Store.
type Stats struct {
	Bytes   int64  `json:"bytes"`
	First   uint64 `json:"first"`   // the lowest index; 0: none
	Missing uint64 `json:"missing"` // number of indexes missing between the stored ranges
	Low     bool   `json:"disk_low"`
	Fetched uint64 `json:"fetched"` // number of indexes fetched from other members
	Refused uint64 `json:"refused"` // number of segments from other members that failed verification
	Lost    uint64 `json:"lost"`    // segments that were damaged or could not be written

	Fetching uint64 `json:"fetching"` // number of indexes that this node lacks and may still get
	Awaited  uint64 `json:"awaited"`  // how many of those lie in the backlogs of sessions or bridges

	LastErasure uint64 `json:"last_erasure"` // see Store.LastErasure
}

// Stats returns the current statistics.
func (s *Store) Stats() Stats {
	ranges := s.Ranges()
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := s.counts
	stats.Bytes, stats.Low = s.size(), s.endsEarly()
	stats.Fetching, stats.Awaited = s.countFetching()
	for i, r := range ranges {
		if i == 0 {
			stats.First = r.First
		} else {
			stats.Missing += r.First - ranges[i-1].Last - 1
		}
	}
	return stats
}

// size returns the size of all segments. The caller holds mu.
func (s *Store) size() int64 {
	if s.open == nil {
		return s.sealed
	}
	return s.sealed + s.open.size
}
