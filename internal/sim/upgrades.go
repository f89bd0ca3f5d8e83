package sim

import (
	"math/rand/v2"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/sim/picture"
)

// Upgrades has the parameters of a rolling upgrade: programs are replaced one node at a time, and the state machine rises to
// the next level when all nodes support it (package level).
type Upgrades struct {
	Upgrade    bool  // all nodes begin with a program that only supports the first machine level
	RiseAfter  int64 // ns to wait after the last node supports the next level
	UpgradeBug UpgradeBug
}

// UpgradeBug injects a known bug into how nodes rise to a level, for tests of the simulator.
type UpgradeBug int

// Available bugs.
const (
	NoUpgradeBug UpgradeBug = iota
	RisesEarly              // one node moves to the level as soon as it has promised it, not at the agreed index
	GoesBack                // a node lets the old program start again although it has promised the level
)

// upgradeKinds generate scenarios with programs that are replaced.
var upgradeKinds = []kind{{"upgrades", 2, func(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Members = pick(r, s.Members, s.Members, 1, 2, 3)
	s.Upgrade, s.Away = true, pick(r, 5*s.Delay, 50*s.Delay)
	s.RiseAfter = pick(r, 1, 20*s.Delay, 100*s.Delay)
	s.Gap = pick[int64](r, 30e6, 30e6, 2e9)            // with 2e9, level promises expire
	s.Span = int64(s.Members)*80*s.Delay + s.RiseAfter // long enough for most clusters to rise
	s.Kill, s.Down = pick(r, 0, 0.0005), 1
}}}

// program is a node's state concerning machine levels.
type program struct {
	supports   uint64 // the highest level that the program supports
	minLevel   uint64 // only programs that support this level can start on the disk
	promisedAt int64  // consensus time of the node's last event.LevelPromise
	tracker    *level.Tracker
	rise       []byte // a transaction that raises the level and waits to go into an event; nil if none
}

// newUpgradeRand returns the random generator for upgrades. It is separate from the world's, so that runs without upgrades are
// not affected.
func newUpgradeRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 7)) }

// scheduleUpgrades replaces the nodes' programs, mostly by newer ones, until clients stop submitting transactions.
func (w *World) scheduleUpgrades() {
	if !w.sc.Upgrade {
		return
	}
	r := newUpgradeRand(w.sc.Seed)
	for _, l := range w.check.logs {
		l.host.program = program{supports: level.First, minLevel: level.First}
		l.host.resetProgram()
		w.scheduleLevelChecks(l.host, r)
	}
	w.repeatUnderLoad(func() {
		h, next := w.check.logs[r.IntN(len(w.check.logs))].host, uint64(level.First)
		if old := w.outdated(); old != nil && r.IntN(8) > 0 {
			h, next = old, level.Highest
		}
		h.replace(next)
	})
}

// outdated returns the first node that runs the old program, nil if there is none.
func (w *World) outdated() *host {
	for _, l := range w.check.logs {
		if l.host.program.supports < level.Highest {
			return l.host
		}
	}
	return nil
}

// replace restarts a node with a program that supports the given level, if that program may start on the node's disk.
func (h *host) replace(supports uint64) {
	if !h.up() || supports == h.program.supports || supports < h.program.minLevel {
		return
	}
	h.w.say("%s gets the program of level %d", picture.Name(h.index), supports)
	h.program.supports = supports
	h.crashAndRestart()
}

// resetProgram resets the level state when a process starts.
func (h *host) resetProgram() {
	if h.w.sc.Upgrade {
		h.program.rise = nil
		after := time.Duration(h.w.sc.RiseAfter)
		h.program.tracker = level.NewTracker(h.index, h.w.sc.Members, h.program.supports, after)
	}
}

// scheduleLevelChecks makes a node ask the others now and then which levels they support, and propose the next level when all do.
func (w *World) scheduleLevelChecks(h *host, r *rand.Rand) {
	w.after(r.Int64N(10*w.sc.Delay), func() {
		if w.ended {
			return
		}
		h.whenAwake(func() {
			if h.up() {
				h.askLevels(r)
			}
		})
		w.scheduleLevelChecks(h, r)
	})
}

func (h *host) askLevels(r *rand.Rand) {
	for _, l := range h.w.check.logs {
		if o := l.host; o != h && o.up() && h.connected[o.index] {
			h.program.tracker.Record(o.index, o.program.tracker.Self(o.clock()), h.clock())
		}
	}
	h.release()
	next, at := h.program.tracker.Next(h.clock())
	hasty := r.IntN(20) == 0 // the node then proposes without all promises, as a faulty member might
	if next > h.state.level && h.clock() >= at || hasty {
		h.proposeRise(level.Highest, r)
	}
}

// proposeRise asks each member for its level promise, and after a while submits the level change with the promises that it got.
func (h *host) proposeRise(next uint64, r *rand.Rand) {
	promises, life := make([]*event.LevelPromise, h.w.sc.Members), h.life
	for _, l := range h.w.check.logs {
		o := l.host
		h.w.after(r.Int64N(4*h.w.sc.Delay), func() {
			if o.up() && !o.paused {
				promises[o.index] = o.promise(next)
			}
		})
	}
	h.w.after(5*h.w.sc.Delay, func() {
		if h.life != life || !h.up() || h.w.ended {
			return
		}
		h.program.rise = encodeRise(next, promises)
		h.driver.Submitted(h.clock())
		h.handleReady()
	})
}

// promise returns the node's promise for a level, or nil if it cannot make one.
func (h *host) promise(next uint64) *event.LevelPromise {
	p := &h.program
	if next <= h.state.level || !p.tracker.Promise(next, h.clock()) {
		return nil
	}
	if h.w.sc.UpgradeBug != GoesBack {
		p.minLevel = next
	}
	p.promisedAt = h.state.time
	if h.w.sc.UpgradeBug == RisesEarly && h.index == h.w.sc.Members-1 {
		h.state.level = next
	}
	return &event.LevelPromise{Creator: h.index, Level: next, Time: p.promisedAt}
}

// release allows the old program to start again after the node's promise to support the next level has expired.
func (h *host) release() {
	if p := &h.program; p.minLevel > h.state.level && h.state.time > p.promisedAt+level.Lifetime {
		p.minLevel = h.state.level
	}
}

// riseTag is the first byte of a transaction that raises the level. Such a transaction differs in length from all others.
const riseTag = 0xff

func encodeRise(next uint64, promises []*event.LevelPromise) []byte {
	b := []byte{riseTag, byte(next)}
	for _, w := range promises {
		if w != nil {
			b = w.Append(b)
		}
	}
	return b
}

func decodeRise(b []byte) (next uint64, promises []event.LevelPromise, ok bool) {
	if len(b) < 2 || b[0] != riseTag {
		return 0, nil, false
	}
	for rest := b[2:]; len(rest) > 0; {
		w, behind, err := event.DecodeLevelPromise(rest)
		if err != nil {
			return 0, nil, false
		}
		promises, rest = append(promises, w), behind
	}
	return uint64(b[1]), promises, true
}

// rise raises the machine level if the transaction is a valid request for that and the program supports the new level.
func (s *state) rise(b []byte) {
	genuine := func(*event.LevelPromise) bool { return true }
	next, promises, ok := decodeRise(b)
	if ok && next > s.level && next <= s.supports && level.PromisesSuffice(len(s.sequences), next, s.time, promises, genuine) {
		s.level = next
	}
}

// checkNoDowngrade checks, after the level has risen in the common log, that no older program can start on any correct node's disk.
func (c *checker) checkNoDowngrade() {
	for _, l := range c.logs {
		if h := l.host; c.w.sc.Upgrade && h.program.minLevel < c.common.level {
			c.fail(AllFollow, "the level is %d, but node %d can be downgraded to %d", c.common.level, h.index, h.program.minLevel)
		}
	}
}
