package history

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica"
)

// backlogsEvery is how often a Filler with work to do looks for the oldest backlog of a session.
// That takes a pass over all sessions.
const backlogsEvery = 15 * time.Second

// noteBacklogs tells the store from which index on sessions wait for its history.
func (f *Filler) noteBacklogs() {
	if !f.store.Keeps() || time.Since(f.backlogsNoted) < backlogsEvery {
		return
	}
	f.backlogsNoted = time.Now()

	// This fails only if the node stops.
	_ = f.do(func(m *replica.Machine) { f.store.oldestBacklog.Store(m.OldestBacklog()) })
}

// waitedFor returns how many indexes of a gap lie in the backlog of a session or a bridge.
func (s *Store) waitedFor(gap Range) (count uint64) {
	for _, first := range []uint64{s.held.Load(), s.oldestBacklog.Load()} {
		if first > 0 && first <= gap.Last {
			count = max(count, gap.Last-max(first, gap.First)+1)
		}
	}
	return count
}

// turnOf returns the place of a gap in the order of fetching; the lowest comes first. What sessions
// and bridges wait for precedes the rest. Within each of the two, gaps that were given up come last:
// if a member hangs, their retries could take all the time. The caller holds mu.
func (s *Store) turnOf(gap Range, above *segment) (turn int) {
	if s.waitedFor(gap) == 0 {
		turn += 2
	}
	if above.unavailable {
		turn++
	}
	return turn
}

// wantedPart returns the part of a gap that the store would keep. The caller holds mu.
func (s *Store) wantedPart(gap Range) Range {
	gap.First = max(gap.First, s.floor+1)
	if !s.Keeps() {
		gap.First = max(gap.First, s.held.Load())
	}
	return gap
}

// countFetching returns how many indexes this node may still get from others, and how many of these
// sessions or bridges wait for. The caller holds mu.
func (s *Store) countFetching() (all, waited uint64) {
	for gap, above := range s.gaps {
		if s.mayGet(above) {
			gap = s.wantedPart(gap)
			all += gap.Last - gap.First + 1
			waited += s.waitedFor(gap)
		}
	}
	return all, waited
}
