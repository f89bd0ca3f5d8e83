package streamclock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/broker/streamclock"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/clock"
)

// node feeds a Tracker with results. Consensus time is the virtual time of the test.
type node struct {
	*streamclock.Tracker
	stopwatch *clock.Stopwatch
	index     uint64
	starting  bool
}

// play runs a script with a node whose clock was checked a minute ago.
func play(t *testing.T, script func(t *testing.T, n *node)) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{stopwatch: clock.NewStopwatch()}
		n.Tracker = streamclock.NewTracker(n.stopwatch, func() bool { return !n.starting })
		n.apply(n.own(0))
		time.Sleep(time.Minute)
		script(t, n)
	})
}

func (n *node) now() int64 { return streamclock.Local(n.stopwatch.Elapsed()) }

func (n *node) apply(results ...effect.Result) (used int) { return n.Update(results, 0, n.now()) }

// foreign returns the next result. It has an effect, and a consensus time that is behind the clock.
func (n *node) foreign(behind time.Duration) effect.Result {
	n.index++
	return effect.Result{Index: n.index, Time: time.Now().Add(-behind).UnixNano(), Effects: []effect.Effect{{}}}
}

// own is like foreign for a command that the node has just submitted.
func (n *node) own(behind time.Duration) effect.Result {
	r := n.foreign(behind)
	r.Own = true
	r.Submitted = time.Now()
	return r
}

func TestOnlyALateResultWithEffectsRaisesADoubt(t *testing.T) {
	play(t, func(t *testing.T, n *node) {
		n.starting = true
		n.apply(n.foreign(30 * time.Second))
		n.starting = false

		tick := n.foreign(30 * time.Second)
		tick.Effects = nil
		n.apply(tick)
		if index := n.Doubted(); index != 0 {
			t.Fatalf("result %d is in doubt", index)
		}

		n.apply(n.foreign(30 * time.Second))
		if index := n.Doubted(); index != n.index {
			t.Errorf("result %d is in doubt, want %d", index, n.index)
		}
	})
}

func TestATickShowsThatConsensusTimeHasStoodStill(t *testing.T) {
	play(t, func(t *testing.T, n *node) {
		const standstill = 30 * time.Second
		fresh := n.foreign(standstill)
		n.apply(fresh)
		if age := n.Age(fresh.Time, 0, n.now()); age < 29*second {
			t.Fatalf("before the tick, the result seems only %v old", time.Duration(age))
		}

		tick := func(context.Context) error {
			n.apply(n.own(standstill))
			return nil
		}
		go n.Check(t.Context(), tick, func() bool { return false })
		n.AwaitCheck(t.Context(), fresh.Time)

		if age := n.Age(fresh.Time, 0, n.now()); age >= second || n.Doubted() != 0 {
			t.Errorf("the result is %v old, and result %d is in doubt", time.Duration(age), n.Doubted())
		}
		if lag := n.LagAt(fresh.Time); lag < 29*second {
			t.Errorf("the lag is %v, want about %v", time.Duration(lag), standstill)
		}
	})
}

func TestAnOverdueTickEndsTheWait(t *testing.T) {
	for stalled, patience := range map[bool]time.Duration{false: 10 * time.Second, true: 2 * time.Second} {
		play(t, func(t *testing.T, n *node) {
			late := n.foreign(30 * time.Second)
			n.apply(late)

			lostTick := func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			}
			go n.Check(t.Context(), lostTick, func() bool { return stalled })

			begun := time.Now()
			n.AwaitCheck(t.Context(), late.Time)
			if waited := time.Since(begun); waited != patience {
				t.Errorf("stalled is %t: waited %v, want %v", stalled, waited, patience)
			}
			if news, overdue := n.Hurry(t.Context(), late.Index); news == nil || !overdue {
				t.Errorf("stalled is %t: the doubt counts as checked", stalled)
			}
		})
	}
}

func TestUpdateStopsBeforeAJump(t *testing.T) {
	play(t, func(t *testing.T, n *node) {
		before, after := n.foreign(0), n.foreign(-time.Hour)
		if used := n.apply(before, after); used != 1 || n.LastTime() != before.Time {
			t.Errorf("used %d results, up to the time %d; want 1 and %d", used, n.LastTime(), before.Time)
		}
		if used := n.apply(after); used != 1 || n.LastTime() != after.Time {
			t.Errorf("used %d results, up to the time %d; want 1 and %d", used, n.LastTime(), after.Time)
		}
	})
}
