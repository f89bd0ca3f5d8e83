package streamclock

import "slices"

// maxLags is how many periods Lags remembers.
const maxLags = 64

// Lags has the latest periods in which consensus time was behind its earlier course, oldest first.
// A jump that makes up for that must not age what was ordered in them.
type Lags []lag

type lag struct {
	after, until int64 // consensus times
	behind       int64
}

// Note records how far behind the clock is, once it includes a result with the given consensus time.
func (l *Lags) Note(c *Clock, consensus, now int64) {
	behind := c.Expected(now) - c.Earliest(now)
	if behind < Tolerance {
		return
	}

	// A standstill is noticed late, so it counts from the last result that was on time.
	next := lag{after: c.peak.time, until: consensus, behind: behind}
	if n := len(*l); n > 0 && (*l)[n-1].after == next.after {
		next.behind = max(next.behind, (*l)[n-1].behind)
		(*l)[n-1] = next
		return
	}

	if len(*l) == maxLags {
		*l = slices.Delete(*l, 0, 1)
	}
	*l = append(*l, next)
}

// At returns how far a consensus time was behind, at most.
func (l *Lags) At(consensus int64) int64 {
	for _, period := range slices.Backward(*l) {
		if period.after < consensus && consensus <= period.until {
			return period.behind
		}
	}
	return 0
}

// Age returns how long ago a consensus time was at a local time, at least. The argument behind says
// how far that consensus time was behind.
func (c *Clock) Age(consensus, behind, local int64) int64 {
	return max(0, min(c.Earliest(local), c.Expected(local)-behind)-consensus)
}
