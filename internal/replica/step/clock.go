package step

import (
	"math"
	"time"
)

// The running clock is consensus time without stalls, the periods in which the cluster could not
// order. It times delayed messages, leases, resting jobs, and how long the IDs of foxmq-once are
// remembered. The state machine cannot tell an idle cluster from a stalled one. So while anything
// waits for this clock, nodes submit a Tick if no other transaction comes within a short interval,
// the beat. A pause longer than the beat plus BeatSlack is a stall, and advances the clock by only
// that sum. While nothing waits, the clock stands still.
const (
	// BeatsToDeadline makes a beat a fraction of the time to the next deadline. So a stall shortens
	// a wait by little, and a distant deadline needs few ticks.
	BeatsToDeadline = 16
	shortestBeat    = int64(100 * time.Millisecond)
	longestBeat     = int64(10 * time.Second)
	// BeatSlack is how late a tick may be, because it takes time to order and clocks differ.
	BeatSlack = int64(300 * time.Millisecond)

	// NoDeadline is the time of something that is never due.
	NoDeadline = math.MaxInt64
)

// Beat returns the beat for a deadline that is so many ns away.
func Beat(left int64) int64 { return min(left, max(shortestBeat, left/BeatsToDeadline), longestBeat) }

// SurelyAfter returns a deadline at least d from now on the running clock, which is consensus time
// without the periods in which the cluster could not order. A jump of consensus time can put that
// clock slightly ahead, so the deadline includes a margin.
func (s *Step) SurelyAfter(d time.Duration) int64 {
	wait := int64(d) + BeatSlack
	return s.Running + wait + min(max(wait/(BeatsToDeadline-1), shortestBeat), longestBeat)
}

// SteadyTimeOf returns the steady time at which the running clock will show the given time,
// unless the cluster stalls.
func (s *Step) SteadyTimeOf(at int64) int64 { return s.SteadyTime() + at - s.Running }
