package clock

import "time"

// sinceStart knows of the suspensions since the process has started.
var sinceStart = NewStopwatch()

// Within reports whether less than d has passed since a reading of time.Now. A suspension of the
// computer counts, and a step of the system's clock does not. On systems that do not report
// suspensions, both count. The pause of a virtual machine may look like a step.
func Within(d time.Duration, since time.Time) bool {
	return sinceStart.within(d, since, time.Since(since), time.Since(since.Round(0)))
}

// within is Within, given the time that has passed on the monotonic clock and on the wall clock.
func (s *Stopwatch) within(d time.Duration, since time.Time, steady, wall time.Duration) bool {
	if steady >= d || wall < d {
		return steady < d
	}

	s.Elapsed() // notices a new suspension
	_, stayedAwake := s.At(since)
	return knowsSuspensions && stayedAwake
}
