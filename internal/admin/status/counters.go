package status

import (
	"maps"
	"time"
)

const (
	// lately is for how long something that has happened is a problem. The alert rules look back as far.
	lately      = 10 * time.Minute
	sampleEvery = 30 * time.Second
)

// key identifies a problem, or a counter that a kind watches.
type key struct{ kind, subject string }

// counters has the earlier values of counters, oldest first.
type counters map[key][]sample

type sample struct {
	at    time.Time
	value uint64
}

// growth notes a counter's value, and returns by how much it has grown lately. The first value is no growth, since some counters
// are read from the disk.
func (c counters) growth(k key, value uint64, now time.Time) uint64 {
	samples := c[k]
	switch n := len(samples); {
	case n == 0 || value < samples[n-1].value: // it has begun again
		samples = []sample{{now, value}}
	case now.Sub(samples[n-1].at) >= sampleEvery:
		samples = append(samples, sample{now, value})
	}
	for len(samples) > 1 && now.Sub(samples[1].at) >= lately {
		samples = samples[1:]
	}
	c[k] = samples
	return value - samples[0].value
}

// forget removes the counters that are no longer watched, such as those of a bridge that was removed.
func (c counters) forget(now time.Time) {
	maps.DeleteFunc(c, func(_ key, samples []sample) bool { return now.Sub(samples[len(samples)-1].at) > lately })
}
