package streamclock

import (
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxSightings bounds Tracker.sightings. Members report about once a second.
const maxSightings = 64

// Local converts a reading of the node's stopwatch to a local time, which is never 0.
func Local(elapsed time.Duration) int64 { return int64(elapsed) + 1 }

// Tracker keeps a node's Clock up to date from the results of the stream
// (docs/internals/architecture.md, "Ticks and clocks"). Only the apply goroutine may call Update,
// Age and AppliedTime. Any goroutine may call the other methods.
type Tracker struct {
	stopwatch *clock.Stopwatch
	caughtUp  func() bool

	// The apply goroutine changes these under mu, and reads them without. The only lock that is
	// taken under mu is that of doubts.
	mu       sync.Mutex
	estimate Clock
	lags     Lags
	newest   position // the last result that the estimate includes

	doubts doubts

	// The apply goroutine owns these.
	checked   int64      // the local time at which the latest applied own command was submitted
	sightings []sighting // of indexes that this node has not reached, ascending
}

// position locates a result in the stream.
type position struct {
	index uint64
	time  int64 // steady time
}

// sighting says that other nodes had applied an index by a local time.
type sighting struct {
	index uint64
	at    int64
}

// NewTracker returns a Tracker whose local times are those of the stopwatch. The function reports
// whether the node has caught up since its start. Run Tracker.Check, or doubts are not settled.
func NewTracker(stopwatch *clock.Stopwatch, caughtUp func() bool) *Tracker {
	return &Tracker{
		stopwatch: stopwatch,
		caughtUp:  caughtUp,
		doubts:    doubts{raised: pace.NewSignal(), awaited: pace.NewSignal()},
	}
}

// Read returns a copy of the estimate.
func (t *Tracker) Read() Clock {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.estimate
}

// Age is Clock.Age for the apply goroutine, which needs no lock and no copy.
func (t *Tracker) Age(consensus, behind, local int64) int64 {
	return t.estimate.Age(consensus, behind, local)
}

// LagAt is Lags.At for the results so far.
func (t *Tracker) LagAt(consensus int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lags.At(consensus)
}

// LastTime returns the consensus time of the last result that the estimate includes.
func (t *Tracker) LastTime() int64 { return t.lastResult().time }

// AppliedTime is LastTime for the apply goroutine, which needs no lock.
func (t *Tracker) AppliedTime() int64 { return t.newest.time }

func (t *Tracker) lastResult() position {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.newest
}

// Update sets the clock from at least one result, before that is delivered, and returns how many it
// has used. It stops before a jump of consensus time, which would age the earlier ones. The argument
// reached is the highest index that a correct member is known to have applied, or 0.
func (t *Tracker) Update(results []effect.Result, reached uint64, now int64) (used int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	results = t.beforeJump(results, now)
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

	t.newest = position{index: last.Index, time: last.SteadyTime()}
	t.useSightings(results)
	t.addSighting(reached, now)

	if own != nil {
		if submitted, ok := t.stopwatch.At(own.Submitted); ok {
			t.estimate.AppliedOwn(own.SteadyTime(), Local(submitted), now)
			t.checked = max(t.checked, Local(submitted))
		}
	}
	t.estimate.Applied(t.newest.time, now)
	t.lags.Note(&t.estimate, t.newest.time, now)

	switch {
	case now-t.checked < Tolerance:
		t.doubts.confirm(t.newest)
	case effective != nil && t.estimate.MayBeOld(effective.SteadyTime(), now) && t.caughtUp():
		// Either the results are late or the clock is ahead. Results without effects do not count,
		// or the nodes of a slow cluster would answer each other's ticks for ever. Nor do those of
		// a starting node, which are old anyway.
		t.doubts.raise(t.newest.index)
	}
	return len(results)
}

// beforeJump returns the results before a jump of consensus time, or all if none lies between them.
func (t *Tracker) beforeJump(results []effect.Result, now int64) []effect.Result {
	for end := len(results); end > 0; end-- {
		if r := &results[end-1]; !t.estimate.Jumps(r.SteadyTime(), now) {
			return results[:end]
		}
	}
	return results
}

// addSighting notes how far the cluster has got. A node that has always lagged cannot tell from its
// results how late they are.
func (t *Tracker) addSighting(index uint64, now int64) {
	// The index falls if members lose the end of their logs.
	t.sightings = slices.DeleteFunc(t.sightings, func(seen sighting) bool { return seen.index > index })

	n := len(t.sightings)
	known := n > 0 && t.sightings[n-1].index == index
	if index > t.newest.index && !known && n < maxSightings {
		t.sightings = append(t.sightings, sighting{index, now})
	}
}

// useSightings passes the sightings of consecutive results on to the estimate.
func (t *Tracker) useSightings(results []effect.Result) {
	for len(t.sightings) > 0 && t.sightings[0].index <= t.newest.index {
		seen := t.sightings[0]
		t.sightings = t.sightings[1:]

		if first := results[0].Index; seen.index >= first {
			r := &results[seen.index-first]
			t.estimate.AppliedElsewhere(r.SteadyTime(), seen.at)
		}
	}
}
