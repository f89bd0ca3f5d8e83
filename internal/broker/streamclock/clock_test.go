package streamclock_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker/streamclock"
)

const (
	second = int64(time.Second)
	start  = 1_800_000_000 * second // the consensus time at local time 0
)

// exact returns a clock that was checked at local second 1.
func exact() *streamclock.Clock {
	c := &streamclock.Clock{}
	c.AppliedOwn(start+second, second, second)
	return c
}

// expect checks the three estimates at a local second, rounded to seconds since start.
func expect(t *testing.T, c *streamclock.Clock, local int64, want [3]int64) {
	t.Helper()
	likely, _ := c.Likely(local * second)
	latest, _ := c.Latest(local * second)
	got := [3]int64{c.Earliest(local * second), likely, latest}
	for i := range got {
		got[i] = (got[i] - start + second/2) / second
	}
	if got != want {
		t.Errorf("at second %d, earliest, likely and latest are %v, want %v", local, got, want)
	}
}

func TestBoundsHoldWithDriftAndLateResults(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		ppm := random.Int64N(1801) - 900
		truth := func(local int64) int64 { return start + local + local/1000*ppm/1000 }
		pause := func() int64 { return 1e6 + random.Int64N(1e6<<random.IntN(29)) } // up to three days

		var c streamclock.Clock
		var ordered, now int64
		for i := range 100 {
			ordered += pause()
			now = max(now, ordered+pause())
			if i == 0 || random.IntN(4) == 0 {
				c.AppliedOwn(truth(ordered), max(1, ordered-pause()), now)
			} else {
				c.Applied(truth(ordered), now)
			}

			at := max(1, now+pause()-pause())
			if latest, known := c.Latest(at); !known || c.Earliest(at) > truth(at) || latest < truth(at) {
				t.Fatalf("seed %d, step %d: %d is not between %d and %d", seed, i, truth(at), c.Earliest(at), latest)
			}
		}
	}
}

func TestLateResultsDoNotChangeTheClock(t *testing.T) {
	c := exact()
	c.Applied(start+2*second, 30*second)
	c.AppliedOwn(start+29*second, 2*second, 30*second)
	expect(t, c, 30, [3]int64{30, 30, 30})
	expect(t, c, 10_000, [3]int64{9990, 10_000, 10_010})
}

func TestAnOwnCommandSetsTheClockBack(t *testing.T) {
	c := exact()
	c.AppliedOwn(start+10*second, 29*second, 30*second)
	expect(t, c, 30, [3]int64{10, 11, 11})
}

func TestALateOwnCommandDoesNotMakeASmallErrorALargeOne(t *testing.T) {
	c := exact()
	c.AppliedOwn(start+10*second-second/20, 10*second, 15*second)
	expect(t, c, 15, [3]int64{14, 15, 15})
}

func TestOldResultsAtAStartDoNotTellTheTime(t *testing.T) {
	var c streamclock.Clock
	c.Applied(start-500*second, second)
	_, likely := c.Likely(second)
	_, latest := c.Latest(second)
	if likely || latest || !c.MayBeOld(start-500*second, second) {
		t.Error("the time is known")
	}

	c.AppliedOwn(start+5*second, 5*second, 5*second)
	expect(t, &c, 1, [3]int64{1, 1, 1})
}

func TestAJumpNeedsAnotherOwnCommand(t *testing.T) {
	c := exact()
	c.Applied(start+100*second, 2*second)
	if _, known := c.Latest(2 * second); known {
		t.Error("the upper bound has survived")
	}

	c.AppliedOwn(start+200*second, 3*second, 3*second)
	expect(t, c, 3, [3]int64{200, 200, 200})
}

func TestOtherNodesNarrowTheBoundsButCannotPassThem(t *testing.T) {
	var c streamclock.Clock
	c.AppliedOwn(start+second, second, 9*second)
	c.AppliedElsewhere(start+5*second, 2*second)
	expect(t, &c, 10, [3]int64{2, 2, 10})

	c.AppliedElsewhere(start+2*second, 3*second)
	expect(t, &c, 10, [3]int64{9, 9, 10})
}

func TestAStandstillIsForgottenAfterAnHour(t *testing.T) {
	c := exact()
	c.AppliedOwn(start+second, 100*second, 100*second)
	for local, remembered := range map[int64]bool{3500: true, 3700: false} {
		latest, _ := c.Latest(local * second)
		if highest, _ := c.Highest(local * second); highest > latest != remembered {
			t.Errorf("at second %d, the highest time is %d ns after the latest", local, highest-latest)
		}
	}
}
