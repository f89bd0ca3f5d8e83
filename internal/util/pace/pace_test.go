package pace

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoffDoublesUpToItsMaximum(t *testing.T) {
	for _, jitter := range []float64{0, 0.5} {
		b := Backoff{Min: 100, Max: 500, Jitter: jitter}
		for range 100 {
			for i, step := range []time.Duration{100, 200, 400, 500, 500} {
				if b.AtMax() != (i >= 3) {
					t.Fatalf("AtMax is %v before step %d", b.AtMax(), i)
				}
				if pause := b.Next(); pause > step || float64(pause) < float64(step)*(1-jitter) {
					t.Fatalf("a pause of %d for a step of %d, with a jitter of %v", pause, step, jitter)
				}
			}
			b.Reset()
		}
		if b.SkipToMax(); b.Next() < 250 {
			t.Error("a short pause after SkipToMax")
		}
	}
}

func TestMeterSavesNothingUp(t *testing.T) {
	var m Meter
	if first, second := m.Spend(1000, 30), m.Spend(1010, 30); first != 30 || second != 50 {
		t.Errorf("debts of %d and %d, want 30 and 50", first, second)
	}
	if debt, later := m.Debt(5000), m.Spend(5000, 7); debt != 0 || later != 7 {
		t.Errorf("after a pause, debts of %d and %d, want 0 and 7", debt, later)
	}
}

func TestSignalsCountAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		s, began := NewSignal(), time.Now()
		s.Raise()
		s.Raise()
		for _, want := range []time.Duration{0, time.Minute} {
			if !s.Wait(ctx, time.Minute) || time.Since(began) != want {
				t.Fatalf("woken after %v of virtual time, want %v", time.Since(began), want)
			}
		}
		if Sleep(ctx, time.Hour) || time.Since(began) != 90*time.Second {
			t.Error("Sleep has outlasted its context")
		}
	})
}

func TestPeriodicTasksWakeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // its clock begins at midnight
		start := time.Now()
		for _, c := range []struct{ at, want time.Duration }{{0, 1000}, {300, 700}, {999, 1001}, {1001, 999}} {
			time.Sleep(time.Until(start.Add(c.at * time.Millisecond)))
			if got := Next(time.Second); got != c.want*time.Millisecond {
				t.Errorf("at %d ms: %v, want %d ms", c.at, got, c.want)
			}
		}
	})
}

func TestLazySignalLosesNoWakeUp(t *testing.T) {
	var l LazySignal
	for _, when := range []string{"before", "after"} {
		if l.Raise(); len(l.Signal()) != 1 {
			t.Fatalf("a Raise %s the first wait is lost", when)
		}
		if <-l.Signal(); len(l.Signal()) != 0 {
			t.Fatal("the signal stays raised after it was received")
		}
	}
}
