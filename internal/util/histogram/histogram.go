// Package histogram counts durations. All histograms have the same buckets, so an earlier reading
// can be subtracted from a later one.
package histogram

import (
	"slices"
	"sync/atomic"
	"time"
)

const buckets = 37

// bounds are the buckets' inclusive upper bounds: six for each power of ten, from 10 µs to 10 s.
var bounds = func() (all [buckets]time.Duration) {
	copy(all[:], []time.Duration{10e3, 15e3, 20e3, 30e3, 50e3, 70e3})
	for i := 6; i < buckets; i++ {
		all[i] = 10 * all[i-6]
	}
	return all
}()

// Histogram is a distribution of durations. The zero value is empty.
type Histogram struct {
	Counts  [buckets + 1]uint64 `json:"counts" jsonschema:"durations per bucket (not cumulative): up to 10, 15, 20, 30, 50, 70, 100, 150 µs and so on to 10 s, and longer"`
	Seconds float64             `json:"seconds" jsonschema:"the sum of all durations"`
}

// Sub returns what was counted since an earlier reading. If counting has restarted meanwhile, it
// returns h.
func (h Histogram) Sub(earlier Histogram) Histogram {
	since := Histogram{Seconds: h.Seconds - earlier.Seconds}
	for i, n := range earlier.Counts {
		if n > h.Counts[i] {
			return h
		}
		since.Counts[i] = h.Counts[i] - n
	}
	return since
}

// Count returns the number of durations.
func (h Histogram) Count() (count uint64) {
	for _, n := range h.Counts {
		count += n
	}
	return count
}

// Quantile estimates the q-quantile, with q from 0 to 1. Like Prometheus it interpolates within a
// bucket, and returns at most the highest bound. It returns 0 if the histogram is empty.
func (h Histogram) Quantile(q float64) time.Duration {
	rank, lower := q*float64(h.Count()), time.Duration(0)
	if rank <= 0 {
		return 0
	}
	for i, upper := range bounds {
		n := float64(h.Counts[i])
		if rank <= n {
			return lower + time.Duration(float64(upper-lower)*rank/n)
		}
		rank, lower = rank-n, upper
	}
	return lower
}

// Cumulative maps each bucket's bound, in seconds, to the number of durations that did not
// exceed it.
func (h Histogram) Cumulative() map[float64]uint64 {
	all, count := make(map[float64]uint64, buckets), uint64(0)
	for i, upper := range bounds {
		count += h.Counts[i]
		all[upper.Seconds()] = count
	}
	return all
}

// Recorder collects durations for a Histogram. The zero value is ready, and it is safe for
// concurrent use.
type Recorder struct {
	counts [buckets + 1]atomic.Uint64
	micros atomic.Uint64 // sum of the durations in µs; in ns it could overflow within days
}

// Read returns what was counted so far.
func (r *Recorder) Read() Histogram {
	h := Histogram{Seconds: float64(r.micros.Load()) / 1e6}
	for i := range r.counts {
		h.Counts[i] = r.counts[i].Load()
	}
	return h
}

// Batch returns an empty batch. The caller must flush it.
func (r *Recorder) Batch() Batch { return Batch{recorder: r} }

// Batch counts durations on one goroutine. Consecutive durations, such as the latencies of messages
// that are handled together, mostly fall into the same bucket. Counting them then needs neither a
// search nor an atomic operation.
type Batch struct {
	recorder *Recorder
	bucket   int
	count    uint64
	sum      time.Duration
}

// Observe counts a duration.
func (b *Batch) Observe(d time.Duration) {
	if b.bucket > 0 && d <= bounds[b.bucket-1] || b.bucket < buckets && d > bounds[b.bucket] {
		b.Flush()
		b.bucket, _ = slices.BinarySearch(bounds[:], d)
	}
	b.count++
	b.sum += max(d, 0)
}

// Flush adds the batch to its Recorder and empties it.
func (b *Batch) Flush() {
	if b.count > 0 {
		b.recorder.counts[b.bucket].Add(b.count)
		b.recorder.micros.Add(uint64(b.sum.Round(time.Microsecond).Microseconds()))
		b.count, b.sum = 0, 0
	}
}
