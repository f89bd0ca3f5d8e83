package pace

import "time"

// Meter measures how far somebody is ahead of a rate, by the generic cell rate algorithm (ITU-T I.371, annex A). Unlike a
// rate.Limiter it takes 8 bytes, works as its zero value, and takes costs that are only known afterwards or exceed any burst.
//
// Times are nanoseconds on any one clock that begins at or after 0.
type Meter struct {
	due int64 // when everything that was spent would have been allowed at exactly the rate
}

// Spend adds the time that an action takes at the allowed rate, and returns the new Debt.
func (m *Meter) Spend(now int64, cost time.Duration) time.Duration {
	m.due = max(m.due, now) + int64(cost)
	return m.Debt(now)
}

// Debt returns how long it takes until everything that was spent is paid off. A caller that allows bursts waits that much less.
func (m *Meter) Debt(now int64) time.Duration { return time.Duration(max(0, m.due-now)) }
