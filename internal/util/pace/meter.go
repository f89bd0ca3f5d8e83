package pace

import "time"

// Meter measures how far a caller is ahead of a rate, by the generic cell rate algorithm (ITU-T I.371, annex A). Unlike a
// rate.Limiter it takes 8 bytes, has a usable zero value, and accepts costs that are only known afterwards or exceed any burst.
//
// Times are nanoseconds on one clock, and must not be negative.
type Meter struct {
	due int64 // the time at which the debt reaches 0
}

// Spend adds the time that an action takes at the allowed rate, and returns the new Debt.
func (m *Meter) Spend(now int64, cost time.Duration) time.Duration {
	m.due = max(m.due, now) + int64(cost)
	return m.Debt(now)
}

// Debt returns how long the caller must wait to be back within the rate. To allow a burst, subtract its duration from the result.
func (m *Meter) Debt(now int64) time.Duration { return time.Duration(max(0, m.due-now)) }
