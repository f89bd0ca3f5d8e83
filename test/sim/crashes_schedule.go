package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/sim/picture"
)

// minDowntime is the shortest time in ns that a node with a damaged disk is down. In that time,
// every event that it has sent to at least one node reaches all nodes.
const minDowntime = 3e9

// outageBefore is the latest time at which an outage begins, in ns from the start.
const outageBefore = 3e9

func (w *World) scheduleCrashes() {
	for i := range w.sc.Stopped {
		victim := w.members[w.sc.liars()+i].hosts[0]
		w.after(w.between(200*w.sc.Delay, 400*w.sc.Delay), victim.crash)
	}
	if w.sc.Blackouts {
		w.repeatUnderLoad(w.blackout)
	}
	if w.sc.Rolling {
		next := 0
		w.repeatUnderLoad(func() {
			w.check.logs[next%len(w.check.logs)].host.crashAndRestart()
			next++
		})
	}
	if w.sc.Full {
		w.repeatUnderLoad(w.fill)
	}
	if w.sc.Outage > 0 {
		w.after(w.between(0, outageBefore), w.outage)
	}
}

// repeatUnderLoad calls do repeatedly, at random times, until the load ends.
func (w *World) repeatUnderLoad(do func()) {
	w.underLoad(w.between(10*w.sc.Delay, 100*w.sc.Delay), func() {
		do()
		w.repeatUnderLoad(do)
	})
}

func (w *World) mayCrash() bool {
	impaired := func(l *nodeRecord) bool { return !l.host.up() || l.host.driver.State() != driver.Active }
	if (w.sc.forgets() || w.sc.Kept > 0) && slices.ContainsFunc(w.check.logs, impaired) {
		return false
	}
	down := container.Count(w.check.logs, func(l *nodeRecord) bool { return l.host.crashed })
	// Progress is only promised with a quorum, so one is spared in the second half of the time that
	// a run has for its rounds.
	return down < w.sc.Down && (w.now < startTime+loadTime/2 || down < faults(w.sc.Members))
}

// crashAndRestart ends the process, damages its disk as Crashes.Fate says, and restarts it after
// a while.
func (h *host) crashAndRestart() {
	if !h.started || h.crashed {
		return
	}
	sc := &h.w.sc
	h.crash()
	h.damageDisk()
	away := h.w.between(sc.Away/2, sc.Away+1)
	if sc.forgets() {
		away += minDowntime
	}
	h.returnAfter(away)
}

func (h *host) damageDisk() {
	switch h.w.sc.Fate {
	case PowerLost:
		h.disk.stop(true)
	case Wiped:
		h.disk = h.newDisk()
	case RolledBack:
		h.disk = h.backup.copied(h.w.rng.Uint64())
	case Rotten:
		h.violates(LogHolds, h.disk.corrupt(h.w.rng))
	}
	h.log.forgot = h.log.forgot || h.w.sc.forgets()
}

// returnAfter restarts a crashed node after the given time, in ns.
func (h *host) returnAfter(ns int64) {
	h.returns = true
	h.w.after(ns, h.unlessCrashed(func() {
		if h.crashed {
			h.returns = false
			h.restart()
		}
	}))
}

// blackout crashes all nodes at the same time, if all are up. They restart one by one.
func (w *World) blackout() {
	if slices.ContainsFunc(w.check.logs, func(l *nodeRecord) bool { return !l.host.up() }) {
		return
	}
	for _, l := range w.check.logs {
		l.host.crashAndRestart()
	}
}

// outage stops more than f nodes, so that the cluster has no quorum.
func (w *World) outage() {
	n := len(w.check.logs)
	count := w.between(int64(faults(w.sc.Members))+1, int64(n))
	for _, i := range w.rng.Perm(n)[:count] {
		if h := w.check.logs[i].host; !w.ended {
			h.crash()
			h.returnAfter(w.sc.Outage + w.between(0, 50*w.sc.Delay))
		}
	}
}

// fill lets a node's disk fill up and fail for a while.
func (w *World) fill() {
	if slices.ContainsFunc(w.check.logs, func(l *nodeRecord) bool { return l.host.disk.full }) {
		return
	}
	h := pick(w.rng, w.check.logs...).host
	h.disk.full = true
	h.disk.files.SetCapacity(h.disk.files.Used() + w.between(0, 4096))
	w.after(w.between(10*w.sc.Delay, 150*w.sc.Delay), h.makeSpace)
}

// makeSpace ends the faults of a full disk.
func (h *host) makeSpace() {
	h.disk.full = false
	h.disk.files.SetCapacity(-1)
}

// repair restarts all nodes that are down only temporarily, and ends the faults of full disks.
func (w *World) repair() {
	for _, l := range w.check.logs {
		if h := l.host; h.returns {
			h.returnAfter(minDowntime)
		}
		l.host.makeSpace()
	}
}

// lost reports whether the node needs another node's checkpoint.
func (h *host) lost() bool { return h.driver.State() == driver.Lost }

// fetchCheckpoint fetches another node's checkpoint if this node cannot catch up from events.
func (h *host) fetchCheckpoint() {
	w := h.w
	if !h.correct || h.fetching || !h.lost() {
		return
	}
	h.fetching = true
	w.after(w.between(2*w.sc.Delay, 20*w.sc.Delay), h.unlessCrashed(func() {
		h.fetching = false
		if giver := w.checkpointSource(h); giver != nil && h.lost() {
			h.adopt(giver)
		} else {
			h.fetchCheckpoint()
		}
	}))
}

// Pauses has the parameters of paused processes, as after SIGSTOP or on an overloaded machine.
// Every PauseGap ns, a random correct node is paused for Pause ns.
type Pauses struct {
	Pause, PauseGap int64
}

// pauseKinds generate scenarios with paused processes.
var pauseKinds = []kind{{"pauses", 1, func(s *Scenario, r *rand.Rand) {
	s.size(r)
	s.Pause = s.Delay * pick[int64](r, 3, 30, 150)
	s.PauseGap = 2*s.Pause + 20*s.Delay
}}}

func (w *World) schedulePauses() {
	if w.sc.Pause == 0 {
		return
	}
	w.underLoad(w.sc.PauseGap, func() {
		pick(w.rng, w.check.logs...).host.pause()
		w.schedulePauses()
	})
}

// pause pauses the node's process. Messages wait in its sockets.
func (h *host) pause() {
	h.paused = true
	h.w.addToTrace('p', h.index, 0, nil)
	h.w.say("%s stands still", picture.Name(h.index))
	h.w.after(h.w.sc.Pause, func() {
		h.paused = false
		held := h.held
		h.held = nil
		for _, do := range held {
			do()
		}
	})
}

// whenAwake calls a function now, or at the end of the node's pause.
func (h *host) whenAwake(do func()) {
	if h.paused {
		h.held = append(h.held, do)
		return
	}
	do()
}
