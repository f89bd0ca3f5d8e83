package sim

import (
	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// leastAway is the shortest time in ns that a node with a damaged disk is down. In that time everything that it sent to any
// node reaches all.
const leastAway = 3e9

// outageBefore is the latest time at which an outage begins, in ns from the start.
const outageBefore = 3e9

// scheduleCrashes schedules crashes.
func (w *World) scheduleCrashes() {
	for i := range w.sc.Stopped {
		victim := w.members[w.sc.liars()+i].hosts[0]
		w.after(w.between(200*w.sc.Delay, 400*w.sc.Delay), victim.crash)
	}
	if w.sc.Blackouts {
		w.again(w.blackout)
	}
	if w.sc.Rolling {
		next := 0
		w.again(func() {
			w.check.logs[next%len(w.check.logs)].host.fall()
			next++
		})
	}
	if w.sc.Full {
		w.again(w.fill)
	}
	if w.sc.Outage > 0 {
		w.after(w.between(0, outageBefore), w.outage)
	}
}

// again does something at random times under load.
func (w *World) again(do func()) {
	w.after(w.between(10*w.sc.Delay, 100*w.sc.Delay), func() {
		if !w.ended {
			do()
			w.again(do)
		}
	})
}

// mayFall reports whether one more node may crash.
func (w *World) mayFall() bool {
	down := 0
	for _, l := range w.check.logs {
		h := l.host
		if h.crashed && !h.away {
			down++
		}
		whole := h.up() && h.driver.State() == driver.Active
		if !whole && (w.sc.forgets() || w.sc.Kept > 0) {
			return false
		}
	}
	return down < w.sc.Down
}

// fall ends the process, and restarts it after a while with what is left on its disk.
func (h *host) fall() {
	if !h.started || h.crashed {
		return
	}
	sc := &h.w.sc
	h.crash()
	h.suffer(sc.Fate)
	away := h.w.between(sc.Away/2, sc.Away+1)
	if sc.forgets() {
		away += leastAway
	}
	h.returnAfter(away)
}

// suffer damages the disk as the scenario says.
func (h *host) suffer(fate Fate) {
	switch fate {
	case PowerLost:
		h.disk.stop(true)
		if w := h.w; w.sc.SwitchBug == SwitchesUnsynced && w.before != nil && h.disk.round == w.first.round {
			h.begin(h.disk.state) // it comes to the end of the old graph again, and switches again
		}
	case Wiped:
		h.disk = h.newDisk()
	case RolledBack:
		h.disk = h.backup.copied(h.w.rng.Uint64())
	case Rotten:
		if err := h.disk.rot(h.w.rng); err != nil {
			h.w.check.fail(LogHolds, "node %d: %v", h.index, err)
		}
	}
	h.log.forgot = h.log.forgot || h.w.sc.forgets()
}

// returnAfter restarts a crashed node after so many ns.
func (h *host) returnAfter(ns int64) {
	h.returns = true
	life := h.life
	h.w.after(ns, func() {
		if h.crashed && h.life == life {
			h.returns = false
			h.restart()
		}
	})
}

// blackout crashes all nodes at the same time, if all are up. They restart one by one.
func (w *World) blackout() {
	for _, l := range w.check.logs {
		if !l.host.up() {
			return
		}
	}
	for _, l := range w.check.logs {
		l.host.fall()
	}
}

// outage stops more nodes than a cluster can do without.
func (w *World) outage() {
	n := len(w.check.logs)
	count := w.between(int64(faults(w.sc.Members))+1, int64(n))
	for _, i := range w.rng.Perm(n)[:count] {
		if h := w.check.logs[i].host; !h.away && !w.ended {
			h.crash()
			h.returnAfter(w.sc.Outage + w.between(0, 50*w.sc.Delay))
		}
	}
}

// fill lets a node's disk fill up and fail for a while.
func (w *World) fill() {
	for _, l := range w.check.logs {
		if l.host.disk.full {
			return
		}
	}
	h := w.check.logs[w.rng.IntN(len(w.check.logs))].host
	h.disk.full = true
	h.disk.files.SetCapacity(h.disk.files.Used() + w.between(0, 4096))
	w.after(w.between(10*w.sc.Delay, 150*w.sc.Delay), h.makeSpace)
}

// makeSpace makes the disk well again.
func (h *host) makeSpace() {
	h.disk.full = false
	h.disk.files.SetCapacity(-1)
}

// repair brings back all that is to come back.
func (w *World) repair() {
	for _, l := range w.check.logs {
		if h := l.host; h.returns {
			h.returnAfter(leastAway)
		}
		l.host.makeSpace()
	}
}

// lost reports whether the node needs a checkpoint of another one.
func (h *host) lost() bool { return h.bare() || h.driver.State() == driver.Lost && !h.state.ended }

// seek looks for a checkpoint of another node if the node says that nothing else helps.
func (h *host) seek() {
	w := h.w
	if !h.correct || h.fetching || !h.lost() {
		return
	}
	h.fetching = true
	life := h.life
	w.after(w.between(2*w.sc.Delay, 20*w.sc.Delay), func() {
		if h.life != life {
			return
		}
		h.fetching = false
		if giver := w.giver(h); giver != nil && h.lost() {
			h.adopt(giver)
		} else if !h.fetchBeginning() {
			h.seek()
		}
	})
}
