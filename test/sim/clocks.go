package sim

import "math/rand/v2"

// Clocks has the parameters of the nodes' clocks.
type Clocks struct {
	Skew    int64   // clocks are off by up to this, in ns
	Steps   bool    // clocks also jump forwards and backwards
	Drift   float64 // clocks gain or lose up to this fraction of the time that passes
	Freezes bool    // clocks stop for a while now and then
	Wrong   int     // this many members, the last in the address book, have clocks that are an hour ahead
}

// clockKinds generate scenarios with faulty clocks.
var clockKinds = []kind{
	{"clock steps", 1, func(s *Scenario, r *rand.Rand) {
		s.size(r)
		s.Skew, s.Steps = pick[int64](r, 100e6, 10e9, hour), true
	}},
	{"clock drift", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.Drift = pick(r, 0.0001, 0.01, 0.3) }},
	{"clock freezes", 1, func(s *Scenario, r *rand.Rand) { s.size(r); s.Freezes = true }},
	{"clock ahead", 1, func(s *Scenario, r *rand.Rand) { // 1 to f+1 members
		s.size(r)
		s.Wrong = 1 + r.IntN(faults(s.Members)+1)
	}},
}

// hour is an hour in ns.
const hour = 3600e9

// clock is a node's clock, defined by its deviation from the simulation's virtual time.
type clock struct {
	skew  int64   // how far it is ahead, in ns
	drift float64 // fraction of the elapsed time that it gains
	still int64   // the time at which it has stopped; 0 while it runs
}

// newClock returns a clock with random errors for a member's node.
func (w *World) newClock(index int) clock {
	c := clock{skew: w.between(-w.sc.Skew, w.sc.Skew+1)}
	if w.sc.Drift > 0 {
		c.drift = w.sc.Drift * (2*w.rng.Float64() - 1)
	}
	if index >= w.sc.Members-w.sc.Wrong {
		c.skew += hour
	}
	return c
}

// at returns the clock's reading at a virtual time.
func (c *clock) at(now int64) int64 {
	if c.still > 0 {
		return c.still
	}
	return max(1, now+c.skew+int64(c.drift*float64(now-startTime)))
}

// clock returns the time by the node's clock.
func (h *host) clock() int64 { return h.localClock.at(h.w.now) }

func (h *host) scheduleClock() {
	if h.w.sc.Steps {
		h.w.underLoad(h.w.between(0, 100*h.w.sc.Delay), h.stepClock)
	}
	if h.w.sc.Freezes {
		h.w.underLoad(h.w.between(0, 300*h.w.sc.Delay), h.freezeClock)
	}
}

// stepClock sets the clock to another time, forwards or backwards.
func (h *host) stepClock() {
	h.localClock.skew = h.w.between(-h.w.sc.Skew, h.w.sc.Skew+1)
	h.handleReady()
	h.w.underLoad(h.w.between(20*h.w.sc.Delay, 200*h.w.sc.Delay), h.stepClock)
}

// freezeClock stops the clock for a while, and with it the node's timer. Then the clock continues
// from there or jumps to the right time.
func (h *host) freezeClock() {
	w := h.w
	since := w.now
	h.localClock.still = h.clock()
	h.setTimer()
	w.after(w.between(10*w.sc.Delay, 200*w.sc.Delay), func() {
		h.localClock.still = 0
		if w.chance(0.5) {
			h.localClock.skew -= w.now - since
		}
		h.handleReady()
	})
	w.underLoad(w.between(210*w.sc.Delay, 600*w.sc.Delay), h.freezeClock)
}
