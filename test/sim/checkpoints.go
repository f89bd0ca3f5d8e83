package sim

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/test/sim/picture"
)

// Nodes take checkpoints like the daemon does. When a checkpoint is due and a round with a snapshot
// is decided, the log starts a new segment before the events of that driver.Ready are written, so
// that the segment holds everything after the snapshot. When the round has been applied, the state
// is added to the checkpoint. Some time later the checkpoint is committed in the steps of
// store.Commit. The process may crash between any two steps and at each disk write.

// rotate begins a new segment if a checkpoint is due and one of the rounds in Ready has a snapshot.
// It returns false if the process crashes or the write fails.
func (h *host) rotate(r *driver.Ready) bool {
	due := h.w.now >= h.checkpointed+h.w.sc.CheckpointGap
	if !h.correct || h.replaying || h.taking != nil || !due || len(r.Snapshots) == 0 {
		return true
	}
	if h.crashPoint() {
		return false
	}
	s := r.Snapshots[h.w.checkpointRand.IntN(len(r.Snapshots))]
	c, err := h.disk.rotate(&s)
	if !h.stored(err) {
		return false
	}
	h.taking = c
	return !h.crashPoint()
}

// reportSnapshot reports the node's snapshot of an applied round to the checker, if the round has
// one, and continues the checkpoint of that round.
func (h *host) reportSnapshot(round uint64) {
	if s := h.snapshots[round]; s != nil {
		delete(h.snapshots, round)
		h.w.check.certify(h, s)
	}
	if h.taking != nil && h.taking.round == round {
		h.taking.state = h.state.clone()
		h.commitLater(h.disk.steps(h.taking))
	}
}

// commitLater schedules the remaining steps of a checkpoint. After an error the checkpoint is
// abandoned, and the next one is made when it is due.
func (h *host) commitLater(steps []func() error) {
	h.later(h.w.checkpointRand.Int64N(2*h.w.sc.Delay), func() {
		if h.crashPoint() {
			return
		}
		err := steps[0]()
		switch {
		case h.crashedInIO():
		case err != nil || len(steps) == 1:
			h.committed(err)
		default:
			h.commitLater(steps[1:])
		}
	})
}

// committed ends a checkpoint.
func (h *host) committed(err error) {
	h.taking, h.checkpointed = nil, h.w.now
	if err == nil && h.w.checkpointRand.Float64() < 0.2 && h.w.sc.Fate == RolledBack {
		h.backup = h.disk.copied(h.w.checkpointRand.Uint64())
	}
	h.crashPoint()
}

// certify records a node's vote for the snapshot of a round that it has applied, and checks that
// all nodes have the same snapshot.
func (c *checker) certify(h *host, s *driver.Snapshot) {
	if first, known := c.anchors[s.Round]; !known || c.compares(h, s.Round) {
		if err := s.Check(c.w.sc.Members); err != nil {
			c.fail(AnchorsAgree, "node %d takes a snapshot of round %d: %v", h.index, s.Round, err)
		}
		if !known {
			c.anchors[s.Round], c.voters[s.Round] = s.Anchor(), map[int]bool{}
		} else if s.Anchor() != first {
			c.fail(AnchorsAgree, "node %d differs from the others in its snapshot of round %d", h.index, s.Round)
		}
	}
	c.voters[s.Round][h.index] = true
}

// compareEvery is the number of rounds within which each node's snapshot is compared at least once.
// Comparing every one would take long, and an error in a snapshot remains in the next ones.
const compareEvery = 8

// compares reports whether this node's snapshot of the round is to be compared. If snapshots are
// frequent, only some are.
func (c *checker) compares(h *host, round uint64) bool {
	every := c.w.sc.SnapshotEvery
	return (round/every+uint64(h.index))%max(1, compareEvery/every) == 0
}

// checkpointSource returns a node with a checkpoint that a supermajority has voted for and that is
// ahead of h, or nil.
func (w *World) checkpointSource(h *host) *host {
	for _, i := range w.rng.Perm(len(w.check.logs)) {
		g := w.check.logs[i].host
		if len(w.check.voters[g.disk.round]) >= quorum(w.sc.Members) && g.up() &&
			g.disk.round >= h.driver.Engine().Pending() {
			return g
		}
	}
	return nil
}

// adopt installs the checkpoint of the node giver, together with this node's last event, and
// restarts from it.
func (h *host) adopt(giver *host) {
	s, err := giver.disk.snapshot().Adopt(h.w.sc.Members, h.w.check.anchors[giver.disk.round])
	if err != nil {
		h.w.check.fail(RestoredAlike, "node %d refuses the snapshot of %d: %v", h.index, giver.index, err)
		return
	}
	f, err := h.disk.events()
	if h.violates(LogHolds, err) {
		return
	}
	own := slices.DeleteFunc(h.disk.all(&f), func(e *event.Event) bool { return e.Creator != h.index })
	if len(own) > 0 {
		s.AddLast(slices.MaxFunc(own, func(a, b *event.Event) int { return cmp.Compare(a.Seq, b.Seq) }))
	}
	h.w.addToTrace('f', h.index, giver.index, nil)
	h.w.say("%s takes a checkpoint of %s, of round %d", picture.Name(h.index), picture.Name(giver.index), s.Round)
	h.crash()
	full := h.disk.full
	h.disk = h.newDisk()
	h.disk.full, h.log.forgot = full, true
	h.returnAfter(h.w.between(0, 10*h.w.sc.Delay))
	h.violates(LogHolds, h.disk.install(checkpoint{round: s.Round, base: s, state: giver.disk.state.clone()}))
	h.disk.stop(false)
}
