package clock

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit"
)

// correct gives the clock a Reading that is so old, in which the cluster's time is true again.
func (m *machine) correct(c *Clock, wasAhead, age time.Duration) Reading {
	r := Reading{Steady: start + int64(m.passed-age+wasAhead), Shift: int64(-wasAhead), Lead: int64(max(0, wasAhead))}
	c.Agreed(r)
	c.write()
	return r
}

func TestAClockFollowsTheClustersStep(t *testing.T) {
	for _, wrong := range []time.Duration{-30 * day, -20 * time.Second, 20 * time.Second, 30 * day} {
		m := newMachine(t)
		m.wrong = wrong
		c := m.run()
		m.order(c, wrong)

		m.wrong = 0
		m.passed += time.Minute
		steadyAhead, ahead := c.SteadyAhead(), c.Ahead()
		r := m.correct(c, wrong, 5*time.Second)
		m.expect(t, c, 0)
		if c.SteadyAhead() != steadyAhead || c.Ahead() < ahead {
			t.Errorf("%v: time has passed, or event time has gone back", wrong)
		}

		// The time for which the node is down counts once.
		for _, boot := range []string{"first", "second"} {
			m.boot = boot
			m.passed += time.Hour
			next := m.run()
			next.Agreed(r)
			m.expect(t, next, 0)
			if got := time.Duration(next.Now() + next.SteadyAhead() - start); got != m.passed+wrong {
				t.Errorf("%v, %s boot: steady time is off by %v", wrong, boot, got-m.passed-wrong)
			}
		}
	}
}

func TestAClockThatWasRightDoesNotStep(t *testing.T) {
	m := newMachine(t)
	c := m.run()
	m.order(c, -day)
	m.correct(c, -day, 0)
	m.expect(t, c, 0)
}

// The node fetches a checkpoint from after the step back, and starts again.
func TestAStepBackThatWasMissedCountsOnce(t *testing.T) {
	m := newMachine(t)
	m.wrong = day
	m.order(m.run(), day)

	m.wrong = 0
	c := m.run()
	m.correct(c, day, 0)
	m.expect(t, c, 0, "while the node was down")
}

func TestReachedIgnoresTheNodesOwnClock(t *testing.T) {
	m := newMachine(t)
	m.wrong = day
	c := m.run()
	if c.Reached() != 0 {
		t.Error("a time is reached before any transaction")
	}

	m.order(c, 0)
	m.passed += time.Hour
	m.suspended += time.Minute
	if got := time.Duration(c.Reached() - start); got != time.Hour {
		t.Errorf("%v have passed, want an hour", got)
	}
}

// The cluster is restored to a time before it was ahead and set back.
func TestARestoreUndoesTheLeadOnly(t *testing.T) {
	m := newMachine(t)
	m.wrong = day
	c := m.run()
	m.order(c, day)
	m.wrong = 0
	m.correct(c, day, 0)

	next := m.run()
	m.order(next, -time.Hour)
	m.expect(t, next, 0)
}

func TestADamagedFloorIsIgnored(t *testing.T) {
	dir := t.TempDir()
	kit.Must(t, WriteFloor(dir, 1e17))
	if got := ReadFloor(dir); got != 1e17 {
		t.Errorf("the floor is %d", got)
	}

	kit.Must(t, os.WriteFile(filepath.Join(dir, floorFile), []byte("9"+encodeFloor(1e17)), 0o600))
	if got := ReadFloor(dir); got != 0 {
		t.Errorf("the floor is %d", got)
	}
}
