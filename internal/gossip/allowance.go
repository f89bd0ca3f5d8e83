package gossip

import "time"

// tokenBucket is a token bucket: it allows a burst, and a rate in the long run. The zero value is full. Unlike a rate.Limiter it needs
// no setup, and a token can be given back.
type tokenBucket struct {
	spent float64
	last  time.Time // when spent was last updated
}

// take reports whether the action is allowed now, and counts it if so.
func (a *tokenBucket) take(now time.Time, burst, perSecond float64) bool {
	if a.used(now, perSecond)+1 > burst {
		return false
	}
	a.spent++
	return true
}

// giveBack undoes a take.
func (a *tokenBucket) giveBack() { a.spent = max(0, a.spent-1) }

// used returns how much of the burst is used up now.
func (a *tokenBucket) used(now time.Time, perSecond float64) float64 {
	if elapsed := now.Sub(a.last).Seconds(); elapsed > 0 {
		a.spent = max(0, a.spent-elapsed*perSecond)
		a.last = now
	}
	return a.spent
}
