package clock

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/test/kit"
)

const (
	day   = 24 * time.Hour
	start = 1_700_000_000_000_000_000 // true time at which each test begins, ns since 1970
)

// machine has its own clock, and runs a node repeatedly.
type machine struct {
	boot      string
	passed    time.Duration // true time since the test began
	suspended time.Duration // how much of that it was
	wrong     time.Duration // how far the system's clock is ahead of the true time
	dir       string
	logs      *observer.ObservedLogs
}

func newMachine(t *testing.T) *machine { return &machine{boot: "first", dir: t.TempDir()} }

func (m *machine) look() Moment {
	return Moment{Wall: start + int64(m.passed+m.wrong), Boot: m.boot, Uptime: int64(m.passed)}
}

// run starts a node's clock.
func (m *machine) run() *Clock {
	core, logs := observer.New(zap.DebugLevel)
	m.logs = logs
	return New(Config{
		Dir:         m.dir,
		Logger:      zap.New(core),
		ReadMachine: m.look,
		Steady:      func() int64 { return int64(m.passed - m.suspended) },
		Suspended:   func() time.Duration { return m.suspended },
	})
}

// order makes a transaction with a consensus time so far ahead of the true time, and writes
// the file.
func (m *machine) order(c *Clock, ahead time.Duration) {
	c.Agreed(Reading{Steady: start + int64(m.passed+ahead)})
	select {
	case <-c.dirty:
		c.write()
	default:
	}
}

// expect checks how far the clock is ahead of the true time, and the warnings since its start.
func (m *machine) expect(t *testing.T, c *Clock, ahead time.Duration, warnings ...string) {
	t.Helper()
	if got := time.Duration(c.Time() - start - int64(m.passed)); got != ahead {
		t.Errorf("the clock is %v ahead, want %v", got, ahead)
	}
	said := []string{}
	for _, e := range m.logs.FilterLevelExact(zap.WarnLevel).All() {
		said = append(said, e.Message)
	}
	if len(said) != len(warnings) {
		t.Fatalf("%d warnings: %q, want %q", len(said), said, warnings)
	}
	for i, w := range warnings {
		if !strings.Contains(said[i], w) {
			t.Errorf("warning %q, want %q", said[i], w)
		}
	}
}

// TestRestart: after a restart the system's clock counts only if nothing better is known.
func TestRestart(t *testing.T) {
	for _, test := range []struct {
		name          string
		first, second time.Duration // by which the system's clock is wrong in each run
		cluster       time.Duration // by which the cluster's time is
		reboot        bool
		want          time.Duration
		warning       string
	}{
		{"right", 0, 0, 0, false, 0, ""},
		{"fast, corrected", 30 * day, 0, 30 * day, false, 30 * day, "while the node was down"},
		{"slow, corrected", -30 * day, 0, -30 * day, false, -30 * day, "while the node was down"},
		{"right, then wrong", 0, 30 * day, 0, false, 0, "while the node was down"},
		{"a small correction", 20 * time.Second, 0, 20 * time.Second, false, 0, ""},
		{"fast, corrected by a reboot", 30 * day, 0, 30 * day, true, 0, ""}, // until the state is read
		{"fast in a cluster that is right", 30 * day, 0, 0, false, 0, ""},
		{"slow in a cluster that is right", -30 * day, 0, 0, false, 0, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := newMachine(t)
			m.wrong = test.first
			c := m.run()
			m.passed += time.Hour
			m.order(c, test.cluster)
			m.passed += time.Hour
			m.wrong = test.second
			if test.reboot {
				m.boot = "second"
			}
			warnings := []string{}
			if test.warning != "" {
				warnings = append(warnings, test.warning)
			}
			m.expect(t, m.run(), test.want, warnings...)
		})
	}
}

// TestAgreed: the clock jumps forward to a cluster's time far ahead, and never back.
func TestAgreed(t *testing.T) {
	m := newMachine(t)
	c := m.run()
	for _, ahead := range []time.Duration{-30 * day, 0, Tolerance} {
		if c.Agreed(Reading{Steady: start + int64(ahead)}) {
			t.Errorf("it was put forward to %v", ahead)
		}
	}
	m.expect(t, c, 0)
	if !c.Agreed(Reading{Steady: start + int64(30*day)}) {
		t.Error("it was not put forward")
	}
	m.passed += time.Second
	m.expect(t, c, 30*day, "behind the cluster")
	if c.Now() != start+int64(m.passed) || c.Ahead() != int64(30*day) {
		t.Error("it does not run evenly")
	}
	for _, wrong := range []time.Duration{0, 30*day + time.Second, 30*day - time.Hour + time.Millisecond} {
		m.wrong = wrong
		want := start + int64(m.passed+time.Hour)
		if apart := wrong - 30*day; far(int64(apart)) {
			want += int64(apart.Round(time.Second))
		}
		if got := c.System(c.Time() + int64(time.Hour)); got != want+int64(30*day) {
			t.Errorf("with the system's clock %v ahead, an hour from now is %v off", wrong, time.Duration(got-want))
		}
	}
}

// TestSystemClockChanges: while the node runs, a change of the system's clock is logged once and
// has no effect.
func TestSystemClockChanges(t *testing.T) {
	m := newMachine(t)
	c := m.run()
	m.order(c, 0)
	for _, wrong := range []time.Duration{time.Second, -time.Hour, -time.Hour} {
		m.passed += time.Minute
		m.wrong = wrong
		if c.check() {
			t.Error("it was put forward")
		}
	}
	m.expect(t, c, 0, "system clock was changed")
	if until := m.logs.All()[0].ContextMap()["until"]; until != "the machine restarts" {
		t.Errorf("until %v", until)
	}
	m.wrong = 0
	c.check()
	m.expect(t, c, 0, "system clock was changed", "system clock was changed")
}

// TestSuspended: the time for which the machine was suspended counts at once, and only once.
func TestSuspended(t *testing.T) {
	for _, boot := range []string{"first", ""} {
		m := newMachine(t)
		m.boot = boot
		c := m.run()
		for _, sleep := range []time.Duration{40 * time.Second, 40 * time.Second, 7 * time.Hour} {
			m.passed += sleep + time.Second
			m.suspended += sleep
			m.expect(t, c, 0)

			m.order(c, 0)
			if first, second := c.check(), c.check(); !first || second {
				t.Errorf("two checks report a suspension of %v: %t, %t", sleep, first, second)
			}
			m.expect(t, c, 0)
		}
	}
}

// TestDamagedFile: a torn or invalid file is ignored.
func TestDamagedFile(t *testing.T) {
	m := newMachine(t)
	m.wrong = 30 * day
	m.order(m.run(), m.wrong)
	m.wrong = 0
	path := filepath.Join(m.dir, "CLOCK")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	contents := []string{"", "\x00\x00", "first 1 2", strings.Repeat("x", 1<<16)}
	for i := range len(whole) - 1 { // without its end of line it is whole
		flipped := slices.Clone(whole)
		flipped[i] ^= 1
		contents = append(contents, string(whole[:i]), string(flipped))
	}
	for _, content := range contents {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		m.expect(t, m.run(), 0)
		if m.logs.Len() != 1 {
			t.Errorf("%q: %d lines in the log, want one for debugging", content, m.logs.Len())
		}
	}
	m.passed -= time.Nanosecond // what has a later moment cannot be of this boot
	if err := os.WriteFile(path, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	m.expect(t, m.run(), 0)
}

// TestLyingMemberCannotAdvanceOtherClocks: members that follow the median of their clocks never
// overtake the fastest correct one, whatever a liar says.
func TestLyingMemberCannotAdvanceOtherClocks(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var machines [3]*machine
	var clocks [3]*Clock
	foremost := -100 * day
	for i := range machines {
		machines[i] = newMachine(t)
		machines[i].wrong = time.Duration(random.Int64N(int64(60*day))) - 30*day
		foremost = max(foremost, machines[i].wrong)
		clocks[i] = machines[i].run()
	}
	agreed := int64(0)
	for range 2000 {
		times := []int64{start + random.Int64N(int64(1000*day))} // the liar's
		step := time.Duration(random.Int64N(int64(time.Hour)))
		for i, c := range clocks {
			machines[i].passed += step
			times = append(times, c.Time())
		}
		slices.Sort(times)
		agreed = max(agreed+1000, times[len(times)/2])
		for _, c := range clocks {
			if random.IntN(2) == 0 {
				c.Agreed(Reading{Steady: agreed})
			}
		}
		for i, c := range clocks {
			if ahead := time.Duration(c.Time() - start - int64(machines[i].passed)); ahead > foremost {
				t.Fatalf("clock %d is %v ahead, the foremost was %v", i, ahead, foremost)
			}
		}
	}
}

// TestThisMachine: the real machine's clock runs, and Run writes the file.
func TestThisMachine(t *testing.T) {
	dir := t.TempDir()
	c := New(Config{Dir: dir})
	before, wall := c.Time(), time.Now().UnixNano()
	if far(wall - before) {
		t.Errorf("it shows %d at %d", before, wall)
	}
	if after := c.Time(); after < before {
		t.Errorf("it went back from %d to %d", before, after)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- c.Run(ctx, func() {}) }()
	c.Agreed(Reading{Steady: c.Time()})
	if readMachine().Boot != "" {
		kit.Await(t, "the file", func() bool { _, err := os.Stat(filepath.Join(dir, "CLOCK")); return err == nil })
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	next := New(Config{Dir: dir})
	if far(next.Time() - c.Time()) {
		t.Errorf("the next run begins at %d, this one is at %d", next.Time(), c.Time())
	}
}

func TestSlowStartDoesNotPutTheClockBehind(t *testing.T) {
	m := newMachine(t)
	if err := os.WriteFile((&Config{Dir: m.dir}).path(), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.DebugLevel)
	m.logs = logs
	slow := zap.Hooks(func(zapcore.Entry) error { // the line about the file is logged while New reads it
		m.passed += time.Second
		return nil
	})
	lookSlowly := func() Moment { // the boot's ID is read after the time
		defer func() { m.passed += time.Second }()
		return m.look()
	}
	c := New(Config{
		Dir:         m.dir,
		Logger:      zap.New(core, slow),
		ReadMachine: lookSlowly,
		Steady:      func() int64 { return int64(m.passed) },
	})
	if m.passed < 2*time.Second {
		t.Fatalf("only %v have passed", m.passed)
	}
	m.expect(t, c, 0)
}
