package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/sim/picture"
)

// Upgrades has the parameters of a rolling upgrade: programs are replaced one node at a time, and the cluster rises to
// the next machine level when all nodes support it (package level).
type Upgrades struct {
	Upgrade    bool  // all nodes begin with the program of the first level
	RiseAfter  int64 // ns after the last node speaks the next level
	UpgradeBug UpgradeBug
}

// UpgradeBug injects a known bug into how nodes rise to a level, for tests of the simulator.
type UpgradeBug int

// Available bugs.
const (
	NoUpgradeBug UpgradeBug = iota
	RisesEarly              // one node rises when it has given its word, and not where the stream says so
	GoesBack                // a node that has given its word lets the old program start again
)

// upgradeKinds generate scenarios with programs that are replaced.
var upgradeKinds = []kind{{"upgrades", 2, func(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Members = pick(r, s.Members, s.Members, 1, 2, 3)
	s.Upgrade, s.Away = true, pick(r, 5*s.Delay, 50*s.Delay)
	s.RiseAfter = pick(r, 1, 20*s.Delay, 100*s.Delay)
	s.Gap = pick[int64](r, 30e6, 30e6, 2e9)            // in the latter words lapse
	s.Span = int64(s.Members)*80*s.Delay + s.RiseAfter // most have time to rise
	s.Kill, s.Down = pick(r, 0, 0.0005), 1
}}}

// program is a node's state concerning machine levels.
type program struct {
	speaks uint64 // the highest level that the program knows
	kept   uint64 // programs that do not speak it cannot start on the disk
	given  int64  // consensus time of the last word
	roster *level.Roster
	rise   []byte // a transaction that waits to go into an event; nil: none
}

// newUpgradeRand returns what decides about upgrades. It is apart from the rest of the world's chance, so that runs without
// them stay as they are.
func newUpgradeRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 7)) }

// scheduleUpgrades replaces programs until the load ends, mostly by newer ones.
func (w *World) scheduleUpgrades() {
	if !w.sc.Upgrade {
		return
	}
	r := newUpgradeRand(w.sc.Seed)
	for _, l := range w.check.logs {
		l.host.program = program{speaks: level.First, kept: level.First}
		l.host.load()
		w.talk(l.host, r)
	}
	w.again(func() {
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
		if l.host.program.speaks < level.Highest {
			return l.host
		}
	}
	return nil
}

// replace stops a node and starts another program on its disk, if that can read it.
func (h *host) replace(speaks uint64) {
	if !h.up() || speaks == h.program.speaks || speaks < h.program.kept {
		return
	}
	h.w.say("%s gets the program of level %d", picture.Name(h.index), speaks)
	h.program.speaks = speaks
	h.fall()
}

// load begins the life of a program.
func (h *host) load() {
	if h.w.sc.Upgrade {
		h.program.rise = nil
		after := time.Duration(h.w.sc.RiseAfter)
		h.program.roster = level.NewRoster(h.index, h.w.sc.Members, h.program.speaks, after)
	}
}

// talk lets a node ask the others what they speak, now and then, and what follows from that.
func (w *World) talk(h *host, r *rand.Rand) {
	w.after(r.Int64N(10*w.sc.Delay), func() {
		if w.ended {
			return
		}
		h.whenAwake(func() {
			if h.up() {
				h.ask(r)
			}
		})
		w.talk(h, r)
	})
}

func (h *host) ask(r *rand.Rand) {
	for _, l := range h.w.check.logs {
		if o := l.host; o != h && o.up() && h.connected[o.index] {
			h.program.roster.Hear(o.index, o.program.roster.Self(o.clock()), h.clock())
		}
	}
	h.release()
	next, at := h.program.roster.Next(h.clock())
	hasty := r.IntN(20) == 0 // as a liar would be, who has not all words
	if next > h.state.level && h.clock() >= at || hasty {
		h.carry(level.Highest, r)
	}
}

// carry asks each member for its word, one after the other, and submits what it has then.
func (h *host) carry(next uint64, r *rand.Rand) {
	words, life := make([]*event.Word, h.w.sc.Members), h.life
	for _, l := range h.w.check.logs {
		o := l.host
		h.w.after(r.Int64N(4*h.w.sc.Delay), func() {
			if o.up() && !o.paused {
				words[o.index] = o.give(next)
			}
		})
	}
	h.w.after(5*h.w.sc.Delay, func() {
		if h.life != life || !h.up() || h.w.ended {
			return
		}
		h.program.rise = encodeRise(next, words)
		h.driver.Submitted(h.clock())
		h.settle()
	})
}

// give signs the node's word for a level, if it may.
func (h *host) give(next uint64) *event.Word {
	p := &h.program
	if next <= h.state.level || !p.roster.Give(next, h.clock()) {
		return nil
	}
	if h.w.sc.UpgradeBug != GoesBack {
		p.kept = next
	}
	p.given = h.state.time
	if h.w.sc.UpgradeBug == RisesEarly && h.index == h.w.sc.Members-1 {
		h.state.level = next
	}
	return &event.Word{Creator: h.index, Level: next, Time: p.given}
}

// release allows the old program to start again after the node's word has expired.
func (h *host) release() {
	if p := &h.program; p.kept > h.state.level && h.state.time > p.given+level.Lifetime {
		p.kept = h.state.level
	}
}

// riseTag begins a rise, which has another length than any transaction.
const riseTag = 0xff

func encodeRise(next uint64, words []*event.Word) []byte {
	b := []byte{riseTag, byte(next)}
	for _, w := range words {
		if w != nil {
			b = w.Append(b)
		}
	}
	return b
}

func decodeRise(b []byte) (next uint64, words []event.Word, ok bool) {
	if len(b) < 2 || b[0] != riseTag {
		return 0, nil, false
	}
	for rest := b[2:]; len(rest) > 0; {
		w, behind, err := event.DecodeWord(rest)
		if err != nil {
			return 0, nil, false
		}
		words, rest = append(words, w), behind
	}
	return uint64(b[1]), words, true
}

// rise takes the state to the next level, if the transaction carries it there and the program that applies it knows how.
func (s *state) rise(b []byte) {
	genuine := func(*event.Word) bool { return true }
	next, words, ok := decodeRise(b)
	if ok && next > s.level && next <= s.speaks && level.Carried(len(s.turns), next, s.time, words, genuine) {
		s.level = next
	}
}

// followed checks, when the one log has risen, that every node follows whatever program is started on its disk.
func (c *checker) followed() {
	for _, l := range c.logs {
		if h := l.host; c.w.sc.Upgrade && h.program.kept < c.truth.level {
			c.fail(AllFollow, "the cluster rises to level %d, and node %d can go back to %d", c.truth.level, h.index, h.program.kept)
		}
	}
}

// risen returns how many nodes have risen, for tests to look on.
func (w *World) risen() int {
	return len(slices.DeleteFunc(slices.Clone(w.check.logs), func(l *log) bool { return l.host.state.level == level.First }))
}
