package broker

import (
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/broker/streamclock"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// maxSightings bounds streamClock.sightings. Members report about once a second.
const maxSightings = 64

// streamClock relates Broker.elapsed to steady time (docs/internals/architecture.md, "Ticks and clocks").
type streamClock struct {
	// The apply goroutine changes these under mu, and reads them without. The only lock that is
	// taken under mu is that of doubts.
	mu       sync.Mutex
	estimate streamclock.Clock
	lags     streamclock.Lags
	newest   position // the last result that the estimate includes

	doubts *clockDoubts

	// The apply goroutine owns these.
	time      int64      // Result.Time of the current result
	gaps      int64      // Result.Gaps of the current result
	shift     int64      // its Result.Shift
	checked   int64      // when the latest applied own command was submitted, as a value of Broker.elapsed
	sightings []sighting // of indexes that this node has not reached, ascending
}

// sighting says that other nodes had applied an index by a value of Broker.elapsed.
type sighting struct {
	index uint64
	at    int64
}

// read returns a copy of the estimate, on any goroutine.
func (s *streamClock) read() streamclock.Clock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.estimate
}

// lagAt is lags.At, on any goroutine.
func (s *streamClock) lagAt(consensus int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lags.At(consensus)
}

// lastResult returns newest, on any goroutine.
func (s *streamClock) lastResult() position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest
}

// setClock updates the stream clock from at least one result, before that is delivered, and returns
// how many it has used. It stops before a jump of consensus time, which would age the earlier ones.
func (d *dispatcher) setClock(results []effect.Result) (used int) {
	// Ask before locking, since the node holds its own locks when it calls ExpectedTime.
	var reached uint64
	if clusterIndex := d.broker.config.ClusterIndex; clusterIndex != nil {
		reached = clusterIndex()
	}

	s := &d.clock
	s.mu.Lock()
	defer s.mu.Unlock()

	results = s.beforeJump(results, d.now)
	var last, own, effective *effect.Result
	for i := range results {
		last = &results[i]
		if last.Own && last.Collected == 0 {
			own = last
		}
		if len(last.Effects) > 0 {
			effective = last
		}
	}

	s.newest = position{index: last.Index, time: last.SteadyTime()}
	s.useSightings(results)
	s.addSighting(reached, d.now)

	if own != nil {
		if submitted, ok := d.broker.stopwatch.At(own.Submitted); ok {
			s.estimate.AppliedOwn(own.SteadyTime(), int64(submitted)+1, d.now)
			s.checked = max(s.checked, int64(submitted)+1)
		}
	}
	s.estimate.Applied(s.newest.time, d.now)
	s.lags.Note(&s.estimate, s.newest.time, d.now)

	switch {
	case d.now-s.checked < streamclock.Tolerance:
		s.doubts.confirm(s.newest)
	case effective != nil && s.estimate.MayBeOld(effective.SteadyTime(), d.now) && d.broker.caughtUp():
		// Either the results are late or the clock is ahead. Results without effects do not count,
		// or the nodes of a slow cluster would answer each other's ticks for ever. Nor do those of
		// a starting node, which are old anyway.
		s.doubts.raise(s.newest.index)
	}
	return len(results)
}

// beforeJump returns the results before a jump of consensus time, or all if none lies between them.
func (s *streamClock) beforeJump(results []effect.Result, now int64) []effect.Result {
	for end := len(results); end > 0; end-- {
		if r := &results[end-1]; !s.estimate.Jumps(r.SteadyTime(), now) {
			return results[:end]
		}
	}
	return results
}

// addSighting notes how far the cluster has got. A node that has always lagged cannot tell from its
// results how late they are.
func (s *streamClock) addSighting(index uint64, now int64) {
	// The index falls if members lose the end of their logs.
	s.sightings = slices.DeleteFunc(s.sightings, func(seen sighting) bool { return seen.index > index })

	n := len(s.sightings)
	known := n > 0 && s.sightings[n-1].index == index
	if index > s.newest.index && !known && n < maxSightings {
		s.sightings = append(s.sightings, sighting{index, now})
	}
}

// useSightings passes the sightings of consecutive results on to the estimate.
func (s *streamClock) useSightings(results []effect.Result) {
	for len(s.sightings) > 0 && s.sightings[0].index <= s.newest.index {
		seen := s.sightings[0]
		s.sightings = s.sightings[1:]

		if first := results[0].Index; seen.index >= first {
			r := &results[seen.index-first]
			s.estimate.AppliedElsewhere(r.SteadyTime(), seen.at)
		}
	}
}
