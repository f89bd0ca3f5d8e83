package clock

import (
	"testing"
	"time"
)

func TestASuspensionEndsALeaseButAStepDoesNot(t *testing.T) {
	var slept time.Duration
	s := NewStopwatch()
	s.before = 0
	s.suspended = func() time.Duration { return slept }
	since := time.Now()

	if s.within(time.Minute, since, time.Hour, 0) {
		t.Error("a step back prolongs the lease")
	}
	if s.within(time.Minute, since, time.Second, time.Hour) != knowsSuspensions {
		t.Error("a step forward ends the lease, or a suspension that cannot be noticed does not")
	}

	slept = time.Hour
	s.read(since.Sub(s.start)+time.Second, 2*time.Hour)
	if s.within(time.Minute, since, time.Second, time.Hour) {
		t.Error("the lease outlasts a suspension")
	}
}
