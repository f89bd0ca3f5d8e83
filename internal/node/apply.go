package node

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// Do runs f on the goroutine that owns the state machine, between two transactions: every result up
// to Machine.Index has been given to the Consumer, and no later one. It waits for f to return. If
// the node stops before f runs, it returns ErrStopped.
func (s *shared) Do(f func(*replica.Machine)) error {
	overdue := time.AfterFunc(callPatience, s.suspectApplier)
	defer overdue.Stop()

	if !s.calls.Do(context.Background(), s.done, func(a *applier.Applier) { f(a.Machine()) }) {
		return ErrStopped
	}
	return nil
}

// Trust returns the latest rules of trust.toml without waiting. It is nil until the state is loaded.
func (s *shared) Trust() *replica.Trust { return s.applied.Trust.Load() }

// Unordered returns the latest list of unordered topics without waiting.
func (s *shared) Unordered() *keyvalue.Unordered { return s.applied.Unordered.Load() }

// Queues returns the work queues, sorted by name.
func (s *shared) Queues() (list []replica.QueueView, err error) {
	err = s.Do(func(m *replica.Machine) { list = m.ViewWorkQueues() })
	return list, err
}

// applierNode adapts a Node to the interface applier.Node. Its methods run on the
// applier's goroutine.
type applierNode struct{ *Node }

func (n *Node) newApplier(c Consumer) *applier.Applier {
	return applier.New(applier.Config{
		Domain: n.domain, List: n.list, Self: n.number(), Signed: n.levels.verifyPromise,
		Backlog: n.backlog, Calls: n.calls, Progress: n.applied,
		Node: applierNode{n}, History: n.cfg.History, Pool: n.pool, Graph: n.graph, Consumer: c,
	}, replica.New(len(n.founders), limit.Defaults))
}

func (n applierNode) Ended() bool { return n.ended() }

// Panicked logs the panic before the node begins to stop.
func (n applierNode) Panicked(e *applier.PanicError) {
	n.cfg.Logger.Error("the state machine has panicked; stopping",
		zap.Uint64("index", e.Index), zap.String("kind", e.Kind),
		zap.String("client_id", e.ClientID), zap.String("user", e.User),
		zap.String("panic", e.Panic.Cause), zap.String("stack", e.Panic.Stack))
}

// Watch copies the values that the consensus loop needs from the state machine into atomic fields.
// It handles the results of the node's own commands last, because the loop may then submit new
// commands, and must see the new values when it does.
func (n applierNode) Watch(m *replica.Machine, results []effect.Result) {
	n.levels.setLevel(m.Level())
	now := readingOf(m)
	n.graph.SetLead(now.Lead)
	if n.cfg.Clock.Agreed(now) {
		n.wake()
	}
	n.watchMembers(m)
	n.unfinishedSince.Store(m.UnfinishedSince())
	n.role.watch(m)
	n.switcher.watchPoll(m)
	n.handleOwnResults(results)
}

// Vote votes on the state after a round with a consensus snapshot. If a new log segment begins
// after the round, Vote also passes the state to the goroutine that writes checkpoints. If the next
// list of members is decided, Vote ends the current hashgraph instead.
func (n applierNode) Vote(a *applier.Applier, s *applier.Stage) {
	if next := a.Machine().Poll().Decided; next != nil {
		n.switcher.endGraph(a, next)
		return
	}
	a.Collect()
	p := a.Position(n.epoch, s.Snapshot)
	earlier := n.ballots.Own()
	n.voter.keepPosition(p)
	n.voter.vote(p.Round, p.Digest())
	many := a.ChangedBytes() >= int(n.fitLog(maxChangedBytes, checkpointFraction))
	n.checkpointer.manyChanges.Store(s.Segment == 0 && many)
	if s.Segment == 0 {
		return
	}
	m := p.Meta(earlier)
	j := checkpointJob{
		segment: s.Segment,
		level:   m.Level,
		base:    s.Snapshot,
		meta:    m.Append(nil),
		changes: a.TakeChanges(),
		counted: a.Machine().CountedBytes(),
		full:    n.cfg.Disk.Damaged(),
		vote:    checkpoint.OwnVote{Round: m.Round, Digest: m.Digest},
	}
	if j.full {
		a.Machine().EachRecord(func(key, value []byte) { j.changes[string(key)] = value })
	}
	n.checkpointer.jobs <- j // does not block: a checkpoint only becomes due after the checkpointer took the last
}

// nextEpochStart returns the position and the consensus snapshot with which the next epoch (a new
// hashgraph) would begin if it began now. Their round number is rounded up to the next round at
// which members vote, so that the members can certify the position.
func (n *Node) nextEpochStart(a *applier.Applier) (*checkpoint.Position, *driver.Snapshot) {
	a.Collect()
	round, time := a.Round()
	base := driver.Beginning((round/snapshotEvery+1)*snapshotEvery, time)
	return a.Position(n.epoch+1, &base), &base
}
