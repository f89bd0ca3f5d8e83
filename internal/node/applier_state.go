package node

import (
	"github.com/foxmq/foxmq/internal/checkpoint"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// standpoint is the last round that a machine has applied, with its time.
type standpoint struct {
	round uint64 // the last one that was applied
	time  int64  // consensus time of the last transaction up to there; an event without any counts as one
}

// pass records that a round has been applied.
func (s *standpoint) pass(r *consensus.Round) {
	s.round = r.Number
	if last := len(r.Events) - 1; last >= 0 {
		s.time = r.Events[last].Time + tick*int64(max(0, r.Events[last].Event.Transactions()-1))
	}
}

// beginning returns the position with which the next epoch would begin if it began now, and its consensus snapshot. The round
// is the next one at which members compare their states, so that they can certify it.
func (a *applier) beginning() (*checkpoint.Position, *driver.Snapshot) {
	a.collect()
	base := driver.Beginning((a.at.round/snapshotEvery+1)*snapshotEvery, a.at.time)
	return a.position(a.node.epoch+1, &base), &base
}

// position returns the machine's position after the round of that consensus snapshot.
func (a *applier) position(epoch uint64, base *driver.Snapshot) *checkpoint.Position {
	return &checkpoint.Position{
		Epoch: epoch, Level: a.machine.Level(), Round: base.Round, Chain: *a.node.chain.Load(), State: a.machine.Hash(), Base: base.Anchor(),
		Tree: a.machine.TreeHead(),
	}
}

// take votes on the state after a round with a snapshot. If the round begins a segment of the log, the state is also given to the
// checkpointer. If the next list of members is decided, the graph ends instead.
func (a *applier) take(s *stage) {
	n := a.node
	if a.beyond() {
		return
	}
	if next := a.machine.Poll().Decided; next != nil {
		a.end(next)
		return
	}
	a.collect()
	p := a.position(n.epoch, s.snapshot)
	earlier := n.ballots.own()
	n.keepPosition(p)
	n.vote(p.Round, p.Digest())
	if s.segment == 0 {
		return
	}
	m := p.Meta(earlier)
	j := job{
		segment: s.segment, level: m.Level, base: s.snapshot, meta: m.Append(nil), changes: a.changes, full: n.cfg.Disk.Damaged(),
		kept: checkpoint.OwnVote{Round: m.Round, Digest: m.Digest},
	}
	if j.full {
		a.machine.EachRecord(func(key, value []byte) { j.changes[string(key)] = value })
	}
	a.jobs <- j
	a.changes = map[string][]byte{}
}

// collect updates the machine's hash and records what has changed.
func (a *applier) collect() {
	a.machine.Flush(func(key, value []byte) {
		if a.node.cfg.Disk != nil {
			a.changes[string(key)] = value
		}
	})
}
