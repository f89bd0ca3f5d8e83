package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/test/sim/picture"
)

// crashPoint marks a moment at which a process may crash, between any two steps with durable
// effects. It reports whether the process has crashed.
func (h *host) crashPoint() bool {
	if !h.dies() {
		return false
	}
	h.crashAndRestart()
	return true
}

// dies reports whether the process crashes at this moment.
func (h *host) dies() bool {
	w := h.w
	if !h.correct || w.ended {
		return false
	}
	w.points++
	return w.points == w.sc.KillAt || w.sc.Kill > 0 && w.chance(w.sc.Kill) && w.mayCrash()
}

// unlessCrashed returns a function that calls do, unless the process that runs now has crashed
// by then.
func (h *host) unlessCrashed(do func()) func() {
	life := h.life
	return func() {
		if h.life == life {
			do()
		}
	}
}

// later schedules work of the process that runs now. A pause delays the work, and a crash
// cancels it.
func (h *host) later(ns int64, do func()) {
	do = h.unlessCrashed(do)
	h.w.after(ns, func() { h.whenAwake(do) })
}

// write appends the driver's new events to the log before the node acts on them. It returns false
// if the process crashes or the write fails. After a failed write, the node does nothing until a
// retry succeeds.
func (h *host) write(events []*event.Event) bool {
	if !h.correct {
		return true
	}
	// Only events that the node has just created must be synced at once.
	urgent := h.driver.Started() &&
		slices.ContainsFunc(events, func(e *event.Event) bool { return e.Creator == h.index })
	if len(events) > 0 {
		if !h.stored(h.disk.append(events, urgent)) {
			return false
		}
		h.flushLater()
	}
	return !h.crashPoint()
}

// applyReady applies the decided rounds, at once or, if applying is slow, later.
func (h *host) applyReady(r *driver.Ready) {
	if !h.correct {
		return
	}
	idle := len(h.backlog) == 0
	h.backlog = append(h.backlog, r.Ordered...)
	for _, s := range r.Snapshots {
		h.snapshots[s.Round] = &s
	}
	if h.w.sc.Apply == 0 {
		for len(h.backlog) > 0 {
			h.apply()
		}
	} else if idle {
		h.applyLater()
	}
	if len(r.Stale) > 0 {
		h.source.rewind(h.state.sequences[h.index])
	}
}

// applyLater applies the rounds one after the other, each after a delay.
func (h *host) applyLater() {
	if len(h.backlog) == 0 {
		return
	}
	h.w.after(h.w.between(0, h.w.sc.Apply), h.unlessCrashed(func() {
		h.apply()
		h.applyLater()
	}))
}

// apply applies the next decided round.
func (h *host) apply() {
	r := &h.backlog[0]
	h.backlog = h.backlog[1:]
	if r.Number != h.state.round+1 {
		h.w.check.fail(StateFollowsLog, "node %d applies round %d after %d", h.index, r.Number, h.state.round)
	}
	h.state.apply(r, func(tx transaction) {
		if tx.node == h.index {
			h.source.answer(tx)
		}
		h.w.check.effect(h, tx)
	})
	h.w.check.applied(h)
	h.reportSnapshot(r.Number)
}

func (h *host) crash() {
	h.crashed, h.returns = true, false // the caller may still schedule a restart
	h.stuck = false
	h.flushing = false
	h.paused = false
	h.fetching = false
	h.held = nil
	if len(h.disk.held) > 0 {
		h.log.forgot = true
	}
	h.disk.stop(false)
	h.replaying, h.taking = false, nil
	h.life++
	h.w.members[h.index].life++
	h.timer++
	h.w.check.dropUnwritten()
	h.w.addToTrace('c', h.index, 0, nil)
	h.w.say("%s stops", picture.Name(h.index))
	h.w.eachHost(func(o *host) { o.connect(h.index, false) })
}

// restart starts a new process with the data on disk.
func (h *host) restart() {
	h.crashed = false
	h.w.addToTrace('r', h.index, 0, nil)
	h.w.say("%s starts again", picture.Name(h.index))
	clear(h.connected)
	f, ok := h.openDisk()
	if !ok {
		return
	}
	h.state, h.backlog = h.disk.state.clone(), nil
	clear(h.snapshots)
	h.w.check.rejoin(h, &f)
	h.source.resubmit()
	h.replay(&f)
	if h.crashed {
		return
	}
	h.connectAll()
	h.w.eachHost(func(o *host) { o.connect(h.index, true) })
	h.handleReady()
}

// replay creates a driver from the checkpoint and the log on the disk.
func (h *host) replay(f *diskEvents) {
	h.driver = driver.New(h.config())
	if h.disk.round > 0 {
		d, err := driver.Restore(h.config(), *h.disk.snapshot(), h.clock())
		if h.violates(RestoredAlike, err) {
			return
		}
		h.driver = d
	}
	life := h.life
	h.replaying = true
	for piece := range slices.Chunk(f.tail, 64) {
		h.driver.Replay(piece, h.clock())
		h.handleReady()
		if h.life != life {
			return
		}
	}
	h.replaying = false
	for piece := range slices.Chunk(f.older, 64) {
		h.driver.RestoreAncient(piece)
	}
}
