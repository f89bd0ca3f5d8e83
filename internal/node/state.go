package node

import (
	"context"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
)

// Do runs f on the goroutine that owns the state machine, between two transactions: every result up to Machine.Index has been given
// to the Consumer, and no later one. It waits for f to return. If the node stops before f runs, it returns ErrStopped.
func (b *boot) Do(f func(*replica.Machine)) error {
	if !b.calls.Do(context.Background(), b.over, func(a *applier.Applier) { f(a.Machine()) }) {
		return ErrStopped
	}
	return nil
}

// watcher adapts a Node to the interface applier.Node. Its methods run on the applier's goroutine.
type watcher struct {
	*Node
	jobs chan<- job // to the checkpointer, which is idle whenever a checkpoint is due
}

func (n *Node) newApplier(c Consumer, jobs chan<- job) *applier.Applier {
	return applier.New(applier.Config{
		List: n.list, Self: n.number(), Signed: n.signed, Durable: n.cfg.Disk != nil,
		Backlog: n.backlog, Calls: n.calls, Progress: n.applied,
		Node: watcher{n, jobs}, History: n.cfg.History, Pool: n.pool, Graph: n.graph, Consumer: c,
	}, replica.New(len(n.founders), replica.DefaultLimits))
}

func (n watcher) Ended() bool { return n.ended() }

// Watch publishes what the loop needs to know about the state machine. It handles the results of the node's own commands last,
// because those let the loop submit new ones.
func (n watcher) Watch(m *replica.Machine, results []replica.Result) {
	n.rose(m.Level())
	if n.cfg.Clock.Agreed(m.Time()) {
		n.wake()
	}
	n.watchDeadline(m)
	n.watchMembers(m)
	n.watchPoll(m)
	n.ownDone(results)
}

// Vote votes on the state after a round with a snapshot. If the round begins a segment of the log, the state is also given to the
// checkpointer. If the next list of members is decided, the graph ends instead.
func (n watcher) Vote(a *applier.Applier, s *applier.Stage) {
	if next := a.Machine().Poll().Decided; next != nil {
		n.end(a, next)
		return
	}
	a.Collect()
	p := a.Position(n.epoch, s.Snapshot)
	earlier := n.ballots.own()
	n.keepPosition(p)
	n.vote(p.Round, p.Digest())
	if n.unwritten.Store(s.Segment == 0 && a.ChangedBytes() >= unwrittenBytes); s.Segment == 0 {
		return
	}
	m := p.Meta(earlier)
	j := job{
		segment: s.Segment, level: m.Level, base: s.Snapshot, meta: m.Append(nil), changes: a.TakeChanges(), full: n.cfg.Disk.Damaged(),
		kept: checkpoint.OwnVote{Round: m.Round, Digest: m.Digest},
	}
	if j.full {
		a.Machine().EachRecord(func(key, value []byte) { j.changes[string(key)] = value })
	}
	n.jobs <- j
}

// beginning returns the position and the consensus snapshot with which the next epoch would begin if it began now. Its round is the
// next one at which members vote, so that they can certify it.
func (n *Node) beginning(a *applier.Applier) (*checkpoint.Position, *driver.Snapshot) {
	a.Collect()
	round, time := a.Round()
	base := driver.Beginning((round/snapshotEvery+1)*snapshotEvery, time)
	return a.Position(n.epoch+1, &base), &base
}
