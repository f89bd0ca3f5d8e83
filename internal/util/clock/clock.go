// Package clock provides a node's time. The system's clock may be wrong when the node starts and
// jump when it is corrected, but the times of events never go back, and timeouts must last as long
// as requested. So a Clock does not just return the system's time:
//
//   - While the process runs, the clock runs evenly. Jumps of the system's clock are ignored; large
//     ones are logged.
//   - A suspension of the computer counts at once, however short. Otherwise members that share a
//     computer would jump later, and the messages that they had ordered meanwhile would age.
//   - If it is far behind the time that the cluster agreed on, it jumps to that time.
//   - If the cluster corrects its time, the clock does the same. See Reading.
//   - Over a restart it advances by the time that really passed, as long as the computer itself was
//     not rebooted. For that, a file relates the cluster's time to the computer's uptime.
//
// Other differences below Tolerance are ignored. So after a restart the clock starts at the system's
// time, unless that is far from the file's.
//
// # Why the clocks do not keep pushing each other forward
//
// The cluster's time is a median that lies between the times of two correct members. A clock that
// is behind jumps to that median, so it never overtakes the fastest correct clock. A faulty
// member's clock can neither pull the others ahead nor hold them back.
//
// There is one exception, below machine level 8.
// Each transaction then advances the cluster's time by at least a microsecond, even if the median
// does not rise. More than a million transactions a second, which a faulty member can produce,
// therefore push the cluster's time ahead of all clocks. The clocks then jump to that time. If they
// did not, the cluster's time would stand still until they had caught up.
//
// # Concurrency
//
// All methods may be called from any goroutine. Agreed does not wait for the disk, and usually
// takes no lock.
package clock

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// Tolerance is how far apart two clocks may be before one of them counts as wrong.
const Tolerance = time.Minute

// checkEvery is how often Run checks the system's clock.
const checkEvery = 10 * time.Second

// Moment is a reading of the computer's clocks.
type Moment struct {
	Wall   int64  // the system's clock: ns since 1970, right or wrong
	Boot   string // identifies the machine's boot; "" if unknown
	Uptime int64  // ns since the boot, including suspended time; valid only if Boot is set
}

// Config configures a Clock. The zero value uses the system's clock and stores nothing.
type Config struct {
	Dir         string        // directory of the clock file, which survives a restart; "": no file
	Logger      *zap.Logger   // nil: silent
	Steady      func() int64  // monotonic clock in ns, with any origin; nil: Go's monotonic clock
	ReadMachine func() Moment // reads the computer's clocks; if nil, the real clocks are used, or Steady if that is set

	// Suspended returns the total time for which Steady has stood still; nil: the system is asked.
	Suspended func() time.Duration
}

func (c *Config) defaults() {
	c.Logger = cmp.Or(c.Logger, zap.NewNop())
	switch {
	case c.ReadMachine != nil:
	case c.Steady != nil:
		steady := c.Steady
		c.ReadMachine = func() Moment { return Moment{Wall: steady()} }
	default:
		c.ReadMachine = readMachine
	}
	if c.Suspended == nil {
		c.Suspended = NewStopwatch().Suspended
	}
	if c.Steady == nil {
		start := time.Now()
		c.Steady = func() int64 { return int64(time.Since(start)) }
	}
}

// Reading is the time of a transaction. The cluster may correct its time in either direction, so
// there are three scales, all in ns since 1970.
type Reading struct {
	Steady int64 // the time without corrections
	Shift  int64 // the cluster's time is Steady + Shift
	Lead   int64 // event time, which never goes back, is the cluster's time + Lead
}

func (r Reading) eventTime() int64 { return r.Steady + r.Shift + r.Lead }

// Clock is a node's clock. See the package comment.
type Clock struct {
	cfg    Config
	base   int64        // the value of Now at the moment when Config.Steady returned 0
	ahead  atomic.Int64 // event time minus Now, apart from suspensions, in ns
	agreed atomic.Bool  // Time has been found close to the cluster's time
	dirty  pace.Signal  // the clock file must be written

	shift, lead atomic.Int64 // of the latest Reading
	begun       atomic.Bool  // there has been a Reading
	latest      atomic.Int64 // the latest Reading.Steady, minus elapsed at that moment

	continues bool // the clock file was valid
	setBack   time.Duration

	offset       int64         // last result of systemOffset, ignoring small changes; used by Run only
	slept        time.Duration // Config.Suspended at the last check; used by Run only
	checkedShift int64         // shift at the last check; used by Run only
	unwritten    bool          // writing the clock file has failed; used by Run only

	mu     sync.Mutex
	anchor anchor // relates Time to the machine's uptime; guarded by mu
}

// New returns a clock that starts at the system's time, or at the time derived from the clock file
// if the two differ much.
func New(cfg Config) *Clock {
	cfg.defaults()

	// Any pause from reading the system's time to reading Steady would leave the clock behind for
	// good. So Steady comes first, and the file last.
	steady := cfg.Steady()
	now := cfg.ReadMachine()
	start := now.Wall
	stored := cfg.readAnchor()
	due, sameBoot := stored.at(now)
	if sameBoot && far(now.Wall-due) {
		start = due
		cfg.Logger.Warn("system clock was changed while the node was down; using the time that really passed",
			rounded("ahead_by", now.Wall-due), zap.Time("time", time.Unix(due/1e9, 0).UTC()))
	}

	c := &Clock{cfg: cfg, base: start - steady, dirty: pace.NewSignal(), continues: sameBoot}
	c.offset = c.systemOffset(now)
	if sameBoot {
		c.setBack = time.Duration(max(0, due-start))
		c.ahead.Store(stored.lead)
		c.lead.Store(stored.lead)
	}
	c.anchor = anchor{now.Boot, now.Uptime, start, c.lead.Load()}
	return c
}

// SetBack returns how far this clock began behind that of the node's previous run, which is at most
// Tolerance. After a reboot that is unknown, and it returns 0.
func (c *Clock) SetBack() time.Duration { return c.setBack }

// rounded returns a log field for a duration in ns.
func rounded(name string, ns int64) zap.Field {
	return zap.Duration(name, time.Duration(ns).Round(time.Second))
}

func far(apart int64) bool { return time.Duration(apart).Abs() > Tolerance }

// Now returns the approximate time in ns since 1970. It never jumps, so use it for
// measuring durations.
func (c *Clock) Now() int64 { return c.base + c.cfg.Steady() }

// elapsed is Now, with the time for which the computer was suspended.
func (c *Clock) elapsed() int64 { return c.Now() + int64(c.cfg.Suspended()) }

// Ahead returns the ns by which event time is ahead of Now. It never decreases.
func (c *Clock) Ahead() int64 { return c.ahead.Load() + int64(c.cfg.Suspended()) }

// Time returns the node's estimate of the cluster's time, in ns since 1970. It may jump.
func (c *Clock) Time() int64 { return c.Now() + c.Ahead() - c.lead.Load() }

// SteadyAhead returns the ns by which the node's estimate of Reading.Steady is ahead of Now.
func (c *Clock) SteadyAhead() int64 { return c.Ahead() - c.lead.Load() - c.shift.Load() }

// Reached returns the latest Reading.Steady plus the time since, or 0 before the first. Unlike this
// node's own estimate, it is never ahead of the cluster.
func (c *Clock) Reached() int64 {
	if !c.begun.Load() {
		return 0
	}
	return c.latest.Load() + c.elapsed()
}

// Shift returns that of the latest Reading.
func (c *Clock) Shift() int64 { return c.shift.Load() }

// Wall returns what the system's clock shows.
func (c *Clock) Wall() int64 { return c.cfg.ReadMachine().Wall }

// System converts a Reading.Steady to the system's clock.
func (c *Clock) System(steady int64) int64 {
	at := steady + c.shift.Load()
	ahead := time.Duration(c.Wall() - c.Time())
	if !far(int64(ahead)) {
		return at // ignore a small difference, so that all nodes report the same time
	}
	return at + int64(ahead.Round(time.Second))
}

// Agreed tells the clock the latest time that the cluster agreed on. If the clock was far behind that
// time, or the cluster has corrected it, the clock follows, and moved is true. Calls must not overlap.
func (c *Clock) Agreed(r Reading) (moved bool) {
	c.latest.Store(r.Steady - c.elapsed())
	switch {
	case !c.begun.Load():
		c.begin(r)
	case r.Shift != c.shift.Load() || r.Lead != c.lead.Load():
		c.followStep(r)
		moved = true
	}

	apart := r.eventTime() - c.Now() - c.Ahead()
	switch {
	case apart > int64(Tolerance):
		by := c.moveTo(r.eventTime())
		c.cfg.Logger.Warn("this node's clock was behind the cluster's time; moved it forward",
			rounded("behind_by", by), zap.Time("time", time.Unix(c.Time()/1e9, 0).UTC()))
		return true
	case apart >= -int64(Tolerance) && !c.agreed.Load():
		c.requestWrite()
	}
	return moved
}

// begin takes the first Reading. Its corrections are past, so the system's clock already has them. The
// clock file lacks a step back that was made while the node was down.
func (c *Clock) begin(r Reading) {
	var missed int64
	if c.continues {
		missed = max(0, r.Lead-c.lead.Load())
	}

	c.ahead.Add(r.Lead - c.lead.Load() - missed)
	c.shift.Store(r.Shift)
	c.lead.Store(r.Lead)
	c.begun.Store(true)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.anchor.time -= missed
	c.anchor.lead = r.Lead
}

// followStep takes a Reading with new corrections.
func (c *Clock) followStep(r Reading) {
	forward := r.Shift + r.Lead - c.shift.Load() - c.lead.Load()
	by := r.Shift - c.shift.Load()
	c.shift.Store(r.Shift)
	c.lead.Store(r.Lead)

	// The Reading may be old, so the clock makes the step itself. But it may have been right already.
	stepped := min(c.Now()+c.Ahead()+forward, c.Wall()+r.Lead)
	c.moveTo(max(stepped, r.eventTime()))
	c.cfg.Logger.Info("the cluster's time follows the members' system clocks", rounded("moved_by", by))
}

// moveTo moves the clock forward to an event time, unless it is beyond, and returns by how much.
func (c *Clock) moveTo(to int64) (by int64) {
	now := c.cfg.ReadMachine()
	by = max(0, to-c.Now()-c.Ahead())
	c.ahead.Add(by)

	c.mu.Lock()
	c.anchor = anchor{now.Boot, now.Uptime, c.Time(), c.lead.Load()}
	c.mu.Unlock()
	c.requestWrite()
	return by
}

// requestWrite makes Run write the clock file. It is called only when Time is close to the
// cluster's time. A file with any other time would be a worse guide at the next start than the
// system's clock.
func (c *Clock) requestWrite() {
	c.agreed.Store(true)
	c.dirty.Raise()
}

// Run checks the clock until ctx is done, and calls the function moved when Time jumps forward. It
// returns nil.
func (c *Clock) Run(ctx context.Context, moved func()) error {
	ticks := time.Tick(checkEvery)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.dirty:
			c.write()
		case <-ticks:
			if c.check() {
				moved()
			}
			if c.unwritten {
				c.write()
			}
		}
	}
}

// check compares the clock with the computer's clocks. It reports whether Time jumped forward
// because the computer was suspended.
func (c *Clock) check() (moved bool) {
	now := c.cfg.ReadMachine()
	followed := c.shift.Load() != c.checkedShift
	c.checkedShift = c.shift.Load()

	if off := c.systemOffset(now); far(off - c.offset) {
		if !followed {
			c.cfg.Logger.Warn("system clock was changed; this node keeps its own time",
				rounded("by", off-c.offset), zap.String("until", c.changeAppliesWhen(now)))
		}
		c.offset = off
	}

	slept := c.cfg.Suspended() - c.slept
	c.slept += slept
	if slept > 0 {
		c.cfg.Logger.Info("the machine was suspended", rounded("for", int64(slept)))
	}
	return slept > 0
}

// systemOffset returns how far the system's clock is ahead of a monotonic one. The result changes
// when the system's clock is set.
func (c *Clock) systemOffset(now Moment) int64 {
	if now.Boot == "" {
		return now.Wall - c.Now() - int64(c.cfg.Suspended())
	}
	return now.Wall - now.Uptime
}

// changeAppliesWhen describes, for the log, when a change of the system's clock takes effect.
func (c *Clock) changeAppliesWhen(now Moment) string {
	until := "the machine restarts"
	if now.Boot == "" || !c.agreed.Load() {
		until = "this node restarts"
	}
	if now.Wall > c.Time() {
		until = "the cluster's time follows, or " + until
	}
	return until
}
