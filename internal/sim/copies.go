package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/sim/picture"
)

// Copies has the parameters of a restore from old copies. The nodes' disks are copied one after the other while clients submit
// transactions. Then all disks are lost, and every node starts from one of its copies. See package epoch.
type Copies struct {
	Copied      int    // number of copies of each node; 0: the disks are not lost
	Apart       int64  // maximum extra time between two copies, once all nodes have made progress
	Images      bool   // the copies are disk images: a node does not know that it starts from a copy
	MayMiss     bool   // one node only starts after the others have recovered without it
	Stance      Stance // how faulty members behave during recovery
	Answer      int    // maximum number of events per message while nodes exchange events from the copies; 0: the default
	RestoredBug RestoredBug
}

// Stance is how a faulty member reports its state during recovery.
type Stance int

// Stances of faulty members.
const (
	Agreeable Stance = iota // reports the same state as the member that has decided the most rounds
	Mute                    // sends no reports
	Restless                // reports another state each time
)

// RestoredBug injects a known bug into nodes that start from copies, for tests of the simulator.
type RestoredBug int

// Available bugs.
const (
	NoRestoredBug RestoredBug = iota
	BeginsAnyhow              // a node that lost events creates new ones in an epoch that has to end
	KeepsItsState             // a node starts the next epoch with its own state instead of the agreed one
)

// copyKinds generate scenarios with copies of disks. Random does not use them, because that would change the scenarios
// of existing seeds.
var copyKinds = []kind{{"old copies", 0, oldCopies}}

// oldCopies starts a whole cluster from copies of different times.
func oldCopies(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.SnapshotEvery = pick[uint64](r, 1, 2, 8, 8, 32)
	s.Copied, s.Answer = pick(r, 1, 1, 2), pick(r, 0, 16, 64)
	s.Gap = pick[int64](r, 30e6, 100e6)
	s.Loss = pick(r, 0, 0, 0.05)
	s.Kill, s.Down, s.Away = pick(r, 0, 0.0002, 0.0005), 1, 50*s.Delay
	s.Episodes = r.IntN(4) == 0
	switch r.IntN(4) {
	case 0:
		s.Schemers, s.Scheme, s.Stance = faults(s.Members), pick(r, mixable...), pick(r, Agreeable, Mute, Restless)
	case 1:
		s.MayMiss = true
	}
	s.Images = s.liars() == 0 && r.IntN(4) > 0
	s.Apart = pick[int64](r, 5, 5, 5, 50) * s.Delay // kept short, because simulating the events in between takes most of the time
}

const (
	// startGap is the longest time between the starts of two nodes from their copies, in ns.
	startGap = 5e9
	// giveUpAfter is the time, in ns, after which operators tell waiting nodes to recover without the missing members.
	giveUpAfter = 20e9
	// restoredWithin is the time after the start of the last node in which the cluster must order transactions again, in ns.
	restoredWithin = 60e9
)

// diskCopy is a copy of a node's disk.
type diskCopy struct {
	disk
	known []uint64 // by member: the sequence number of its last event in the copy
}

// restoration is the progress of the copies and the restore.
type restoration struct {
	left []int // members that are still to be copied, in that order
	lost bool  // all disks are lost
	late *host // the node that starts only after the others have recovered without it; nil if none
}

// scheduleCopies schedules the copies of all nodes, and then the loss of all disks.
func (w *World) scheduleCopies() {
	if w.sc.Copied == 0 {
		return
	}
	for range w.sc.Copied {
		w.left = append(w.left, w.rng.Perm(len(w.check.logs))...)
	}
	w.after(w.between(10*w.sc.Delay, 50*w.sc.Delay), w.copyNext)
	for i := range w.members {
		for _, h := range w.members[i].hosts {
			h.scheduleRecoveryCheck(h.w.between(0, recoveryCheckGap))
		}
	}
}

// copyNext copies the next node's disk as soon as that disk has, from each correct member, an event that earlier copies lack. So the copies
// are from different times.
func (w *World) copyNext() {
	switch {
	case slices.ContainsFunc(w.check.logs, func(l *nodeRecord) bool { return l.host.leaving > 0 }):
	case len(w.left) == 0:
		w.loseAllDisks()
		return
	case w.hasNewEventsOfAll(w.check.logs[w.left[0]]):
		h := w.check.logs[w.left[0]].host
		w.left = w.left[1:]
		if w.chance(0.2) {
			h.copy(h.disk.held)
		} else {
			h.leaving = 1 + w.rng.IntN(2)
			h.handleReady()
		}
		w.after(w.between(0, w.sc.Apart), w.copyNext)
		return
	}
	w.after(w.sc.Delay, w.copyNext)
}

// hasNewEventsOfAll reports whether a node is active and has on its disk, from each correct member, an event that was created after
// the last copy.
func (w *World) hasNewEventsOfAll(l *nodeRecord) bool {
	if !l.host.up() || l.host.driver.State() != driver.Active {
		return false
	}
	known := l.known(l.host.disk.held)
	return !slices.ContainsFunc(w.check.logs, func(o *nodeRecord) bool { return known[o.host.index] <= o.copied })
}

// known returns the sequence number of each correct member's last event on the node's disk. The events in held are not written yet.
func (l *nodeRecord) known(held []*event.Event) []uint64 {
	c := l.host.w.check
	known, found := make([]uint64, len(c.chains)), 0
	for i := len(l.events) - 1; i >= 0 && found < len(c.logs); i-- {
		if e := l.events[i]; e.Creator >= c.w.sc.liars() && known[e.Creator] == 0 && !slices.Contains(held, e) {
			known[e.Creator] = e.Seq
			found++
		}
	}
	return known
}

// Moments at which a node is stopped to be copied.
const (
	anyMoment  = 1 + iota
	afterEvent // just after the node has written an event of its own that it has not sent yet
)

// stopForCopy stops the node and copies its disk if that is due now, and restarts it soon. It reports whether it did. The argument own says
// whether the node has just written events of its own.
func (h *host) stopForCopy(own bool) bool {
	if h.leaving == 0 || h.leaving == afterEvent && !own {
		return false
	}
	h.leaving = 0
	held := h.disk.held
	h.crash()
	h.copy(held)
	h.returnAfter(h.w.between(0, h.w.sc.Apart))
	return true
}

// copy copies the node's disk. The events in held were not written yet, and are missing from the copy.
func (h *host) copy(held []*event.Event) {
	for _, l := range h.w.check.logs {
		l.copied = l.own
	}
	known := h.log.known(held)
	h.log.copied = max(h.log.own, h.driver.Status().Own) // including events that it has written and not sent
	known[h.index] = h.log.copied
	h.w.say("%s is copied", picture.Name(h.index))
	h.copies = append(h.copies, diskCopy{h.disk.copied(h.w.rng.Uint64()), known})
}

// markAsCopy records that the disk is a copy, which a node notices when it opens its data directory.
func (d *disk) markAsCopy() {
	notes, err := epoch.DecodeNotes(d.notes)
	if err != nil {
		panic(err) // the notes are the node's own
	}
	notes.Forgotten = true
	d.notes = notes.Append(nil)
}

// loseAllDisks deletes all disks and starts each node from one of its copies, one after the other.
func (w *World) loseAllDisks() {
	w.lost, w.check.from = true, w.check.rounds()
	at, known := int64(0), make([]uint64, len(w.members))
	order := w.rng.Perm(len(w.check.logs))
	for _, i := range order {
		if h := w.check.logs[i].host; !h.crashed {
			h.crash()
		}
	}
	if w.sc.MayMiss {
		w.late, order = w.check.logs[order[0]].host, order[1:]
	}
	for _, l := range w.check.logs {
		h := l.host
		h.life++ // earlier restarts are cancelled
		c := pick(w.rng, h.copies...)
		h.disk, l.forgot = c.disk, true
		if !w.sc.Images {
			h.disk.markAsCopy()
		}
		for i := range known {
			known[i] = max(known[i], c.known[i])
		}
	}
	if w.sc.liars() == 0 { // otherwise faulty members have kept all events
		w.check.forget(known)
	}
	for _, i := range order {
		h := w.check.logs[i].host
		h.returnAfter(at)
		if w.chance(0.2) {
			w.after(at+w.between(0, startGap), func() {
				if !w.ended {
					h.crashAndRestart()
				}
			})
		}
		at += w.between(0, startGap)
	}
	w.after(at, w.restored)
}

// restored runs when all nodes have started from copies. It schedules the operators' action (giveUp) and the check that ordering resumes.
func (w *World) restored() {
	w.after(giveUpAfter, w.giveUp)
	w.after(restoredWithin, func() {
		if !w.resumed() {
			w.check.fail(Liveness, "a cluster restored from copies orders nothing: %s", w.describe())
		}
	})
}

// resumed reports whether the cluster has ordered an event that was made since the disks were lost. Before that it may decide some rounds
// with events that faulty members have kept.
func (w *World) resumed() bool { return w.check.resumed }

// giveUp tells the waiting nodes, as operators would, to recover without the members that block them. It repeats until ordering resumes,
// because a node forgets this instruction when such a member connects.
func (w *World) giveUp() {
	var without []int
	if w.sc.Stance != Agreeable {
		for i := range w.sc.liars() {
			without = append(without, i)
		}
	}
	if w.late != nil {
		without = append(without, w.late.index)
	}
	w.eachHost(func(h *host) {
		if h.correct && h.report.Waits && !slices.Equal(h.report.Without, without) {
			h.recovery.GiveUp(without)
		}
	})
	if w.resumed() && w.late != nil {
		w.late.returnAfter(0)
		w.late = nil
	}
	if !w.resumed() || w.late != nil {
		w.after(1e9, w.giveUp)
	}
}

// messageLimit returns the node's limit of events per message; 0 is the default. Copies.Answer only applies during recovery, because it
// would be too low for normal traffic.
func (h *host) messageLimit() int {
	if h.w.lost && h.number == 0 {
		return h.w.sc.Answer
	}
	return 0
}

// restoring reports whether the run must continue because the restore from copies is not finished.
func (w *World) restoring() bool {
	return w.sc.Copied > 0 && (!w.resumed() || w.late != nil || w.check.rounds() < w.check.from+w.sc.Rounds/2)
}
