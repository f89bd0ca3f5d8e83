// Package streamclock estimates the cluster's consensus time between the results of the stream.
//
// Consensus time stands still while the cluster is idle, and a node that was cut off or frozen
// gets results long after their time. So a node relates consensus time to its own steady clock,
// by two facts:
//
//   - A result is applied after its consensus time. That gives a lower bound. On a node that lags,
//     the moment at which other nodes had applied it gives a better one.
//   - An own command gets its consensus time after its submission. That gives an upper bound.
//
// Both bounds widen as they get older, since clocks drift. No wall clock is compared.
//
// All times are in ns. Consensus times are without corrections (effect.Result.SteadyTime). Local
// times are positive readings of any steady clock.
//
// Clock and Lags are the arithmetic, and read no clock. A Tracker feeds them with a node's results,
// and orders a tick when it doubts the estimate.
package streamclock

import "time"

const (
	// Tolerance is the error up to which a Clock counts as right.
	Tolerance = int64(time.Second)

	driftPart = 1000 // two clocks may drift apart by one part in so many

	peakLife = int64(time.Hour) // how long consensus time is expected to make up for a standstill
)

// anchor pairs a consensus time with a local time. The zero value is no anchor.
type anchor struct{ time, local int64 }

func (a anchor) valid() bool             { return a.local != 0 }
func (a anchor) at(local int64) int64    { return a.time + local - a.local }
func (a anchor) drift(local int64) int64 { return max(local-a.local, a.local-local) / driftPart }
func (a anchor) least(local int64) int64 { return a.at(local) - a.drift(local) }
func (a anchor) most(local int64) int64  { return a.at(local) + a.drift(local) }

// Clock converts local times to consensus times. The zero value knows nothing. A Clock may be
// copied, and is not safe for concurrent use.
type Clock struct {
	lower   anchor
	upper   anchor
	likely  anchor // like lower, but without the allowance for drift
	peak    anchor // like lower, but own commands do not set it back
	checked bool   // an own command has been applied
}

// Applied records that a result with the given consensus time was applied by the local time now.
// It never sets the clock back.
func (c *Clock) Applied(consensus, now int64) {
	result := anchor{consensus, now}
	if !c.lower.valid() || consensus > c.lower.least(now) {
		c.lower = result
	}
	if !c.likely.valid() || consensus > c.likely.at(now) {
		c.likely = result
	}
	if !c.hasPeak(now) || consensus > c.peak.least(now) {
		c.peak = result
	}

	// Consensus time has jumped, or the local clock has stood still. The result may be late too,
	// so only an own command can tell by how much.
	if c.Jumps(consensus, now) {
		c.upper = anchor{}
	}
}

func (c *Clock) hasPeak(local int64) bool { return c.peak.valid() && local-c.peak.local < peakLife }

// Jumps reports whether a consensus time is later than the clock thinks possible at a local time.
func (c *Clock) Jumps(consensus, local int64) bool {
	return c.upper.valid() && consensus > c.upper.most(local)+Tolerance
}

// AppliedElsewhere records that other nodes had applied a result by an earlier local time. It
// ignores what own commands disprove: a report from before a recovery may be about another result.
func (c *Clock) AppliedElsewhere(consensus, local int64) {
	if !c.upper.valid() || consensus <= c.upper.most(local) {
		c.Applied(consensus, local)
	}
}

// AppliedOwn is Applied for a command that this node submitted at the given local time. It sets
// the clock back if that is ahead.
func (c *Clock) AppliedOwn(consensus, submitted, now int64) {
	c.Applied(consensus, now)
	c.checked = true

	own := anchor{consensus, submitted}
	limit := own.most(now)
	switch ahead := c.lower.least(now) - limit; {
	case ahead > Tolerance:
		c.lower = anchor{consensus, now}
	case ahead > 0:
		// Consensus time wavers a little. That is no standstill, so a node that gets the result
		// late must not lose all the time since.
		c.lower = anchor{consensus, min(now, submitted+Tolerance)}
	}
	if c.likely.at(now) > limit {
		c.likely = own
	}

	tighter := limit < c.upper.most(now)
	refuted := c.upper.most(now) < c.lower.least(now)
	if !c.upper.valid() || tighter || refuted {
		c.upper = own
	}
}

// Likely returns the best estimate of the consensus time at a local time. It is known once an own
// command has been applied. Until then, all results may have been old.
func (c *Clock) Likely(local int64) (consensus int64, known bool) {
	if !c.checked {
		return 0, false
	}
	return c.likely.at(local), true
}

// Earliest returns a time that consensus time has reached at a local time; 0 before any result.
func (c *Clock) Earliest(local int64) int64 {
	if !c.lower.valid() {
		return 0
	}
	return c.lower.least(local)
}

// Latest returns a time that consensus time has not passed at a local time.
func (c *Clock) Latest(local int64) (consensus int64, known bool) {
	if !c.upper.valid() {
		return 0, false
	}
	return max(c.upper.most(local), c.Earliest(local)), true
}

// Highest is like Latest, but also holds if consensus time jumps to make up for a recent
// standstill. That happens again and again while the members' clocks differ.
func (c *Clock) Highest(local int64) (consensus int64, known bool) {
	consensus, known = c.Latest(local)
	if known {
		consensus = max(consensus, c.Expected(local))
	}
	return consensus, known
}

// Expected is like Earliest, but as if consensus time had made up for all recent standstills.
func (c *Clock) Expected(local int64) int64 {
	if !c.hasPeak(local) {
		return c.Earliest(local)
	}
	return max(c.Earliest(local), c.peak.least(local))
}

// MayBeOld reports whether a consensus time may be more than Tolerance ago.
func (c *Clock) MayBeOld(consensus, now int64) bool {
	latest, known := c.Latest(now)
	return !known || latest-consensus > Tolerance
}
