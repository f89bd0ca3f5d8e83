package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
)

// errSwitch ends the node's goroutines once it has both the link to the next list and the state with which that list begins.
var errSwitch = errors.New("the members change")

// changeCheckEvery is how often a node checks a change of members that is under way.
const changeCheckEvery = 250 * time.Millisecond

// switcher moves a node from its list of members to the next one (docs/decisions/0009-members.md).
type switcher struct {
	news       signal
	graphEnd   atomic.Pointer[graphEnd] // nil: the last round has not been applied
	synced     atomic.Bool              // the log up to the last round is synced
	lastLogged []membership.Proposal    // the proposals that were last logged; only awaitSwitch uses it
	since      time.Time                // when the wait for votes on the end began; only awaitSwitch uses it
}

// graphEnd describes the end of the graph, as computed from this node's own state.
type graphEnd struct {
	membership.Change
	mayVote bool // this node may vote for this end
}

// signal has capacity 1, and says that something is to be looked at.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// await waits for the signal, at most so long. It reports false if ctx is done.
func (s signal) await(ctx context.Context, most time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-s:
	case <-time.After(most):
	}
	return ctx.Err() == nil
}

// rest waits so long, and reports false if ctx is done.
func rest(ctx context.Context, d time.Duration) bool { return signal(nil).await(ctx, d) }

// ended reports whether the last round of the graph has been applied.
func (n *Node) ended() bool { return n.switcher.graphEnd.Load() != nil }

// endGraph ends the graph after the round that has just been applied.
func (n *Node) endGraph(a *applier.Applier, next *membership.List) {
	round, _ := a.Round()
	p, _ := n.nextEpochStart(a)
	n.switcher.graphEnd.Store(&graphEnd{*membership.End(n.domain, next, round, p.Digest()), n.recovery.End()})
	n.wake()
}

// syncAndVoteEnd syncs the log of a graph that has ended, and only then votes for that end: after a power loss the node must reach the
// same end.
func (l *loop) syncAndVoteEnd() error {
	n := l.node
	e := n.switcher.graphEnd.Load()
	if e == nil || n.switcher.synced.Load() || n.cfg.Disk == nil {
		return nil
	}
	if err := n.cfg.Disk.Sync(); err != nil {
		return err
	}
	if e.mayVote {
		n.vote(e.Round, e.Next)
	}
	n.switcher.synced.Store(true)
	n.switcher.news.raise()
	if n.learner() { // a learner gets no votes, so it asks for the link
		for _, ask := range n.links.asks {
			ask.raise()
		}
	}
	return nil
}

// awaitSwitch watches the proposals for the next list until the node can switch, or has to stop.
func (n *Node) awaitSwitch(ctx context.Context) error {
	for pause := time.Duration(0); n.switcher.news.await(ctx, pause); {
		n.logProposals()
		if err := cmp.Or(n.switchDue(), n.checkRemoved()); err != nil {
			return err
		}
		n.admit()
		if n.cfg.Now() > n.switchedAt+previousFeedKept {
			n.previousFeed.Store(nil)
		}
		if pause = askEvery; !n.currentPoll().Empty() {
			pause = changeCheckEvery
		}
	}
	return nil
}

// switchDue returns errSwitch if the node has a link that matches its own end of the graph.
func (n *Node) switchDue() error {
	if !n.switcher.synced.Load() {
		return nil
	}
	own := n.switcher.graphEnd.Load().Change
	if own.Votes = n.ballots.atLeast(n.votesForLink(), own.Round, own.Next); own.Votes != nil {
		n.addLinks([]epoch.Link{{Change: &own}})
	}
	switch later := n.links.known(); {
	case len(later) == 0 || later[0].Change == nil:
		return nil
	case later[0].Next() != own.Next:
		return n.divergence(own.Round)
	}
	return errSwitch
}

// checkRemoved returns membership.ErrRemoved if this node has been removed, and the new members no longer need its state.
func (n *Node) checkRemoved() error {
	if n.left && (n.lacksState() || len(n.links.known()) > 0 || len(n.peers)-len(n.notSwitched()) >= n.quorum) {
		return fmt.Errorf("%w: list %d does not have its key", membership.ErrRemoved, n.list.Number)
	}
	return nil
}

// logProposals logs the proposals that have changed.
func (n *Node) logProposals() {
	all := n.listStatus().Proposals
	for _, p := range all {
		// Skip lists that may be approved only by faulty members, who could flood the log by changing them.
		if n.member() && !p.Decided && len(p.Approved) <= n.ballots.faults && !slices.Contains(p.Approved, n.number()) ||
			slices.ContainsFunc(n.switcher.lastLogged, func(told membership.Proposal) bool { return reflect.DeepEqual(told, p) }) {
			continue
		}
		log := n.cfg.Logger.With(zap.Uint64("list", n.list.Number+1), zap.String("id", p.ID), zap.Ints("members", p.Members),
			zap.Ints("leaving", p.Leaving))
		if p.Decided {
			log.Info("next list of members decided")
		} else {
			log.Info("next list of members proposed", zap.Ints("approved", p.Approved), zap.Ints("ready", p.Ready), zap.Ints("catching_up", p.CatchingUp),
				zap.String("waits_for", p.WaitsFor))
		}
	}
	n.switcher.lastLogged = all
}

// switchOver writes the link and the state to disk, and makes the Node of the next list. All other goroutines of Run have ended.
func (n *Node) switchOver(ctx context.Context, a *applier.Applier) error {
	began, link := n.cfg.Now(), n.links.known()[0]
	ready, _ := n.Ready()
	var notes epoch.Notes
	p, base := n.nextEpochStart(a)
	for _, step := range []func() error{
		func() error { return n.levels.require(p.Level) },
		func() (err error) { notes, err = n.recovery.Switch(link); return err },
		func() error { return n.writeEpochStart(a, p, base) },
	} {
		if err := n.retryWrite(ctx, step); err != nil {
			return err
		}
	}
	next := &Node{shared: n.shared, cfg: n.cfg, founders: n.founders, notes: notes, epoch: n.epoch + 1}
	next.cfg.Prove = link.Change.List.Size() > 1
	next.init()
	next.handover, next.switchedAt, next.wasReady = &handover{a.Machine(), base}, n.cfg.Now(), ready
	next.levels.noteRequired(n.levels.required())
	next.previousFeed.Store(n.feed)
	n.next = next
	n.cfg.Logger.Info("members changed", zap.Uint64("list", next.list.Number), zap.Ints("members", membership.Numbers(next.list.Members)),
		zap.Uint64("round", link.Round()), zap.Uint64("index", p.Chain.Index), zap.Duration("took", time.Duration(next.switchedAt-began)))
	return nil
}

// retryWrite repeats a write until it succeeds or fails for good.
func (n *Node) retryWrite(ctx context.Context, write func() error) error {
	for {
		err := write()
		_, damaged := errors.AsType[*store.CorruptError](err)
		switch {
		case errors.Is(err, store.ErrInstalled):
			return ErrInstalled
		case err == nil || damaged || errors.Is(err, ErrEpoch):
			return err
		case n.diskErr.Swap(new(err.Error())) == nil:
			n.cfg.Logger.Error("cannot write the change of members; retrying", zap.Error(err))
		}
		if !rest(ctx, time.Duration(retryDisk)) {
			return ctx.Err()
		}
	}
}

// handover is the state that a Node takes over from its predecessor, so that it need not read the disk.
type handover struct {
	machine *replica.Machine
	base    *driver.Snapshot
}

// takeOver sets up the driver and the applier from the predecessor's state.
func (n *Node) takeOver(l *loop, a *applier.Applier) (err error) {
	base := n.handover.base
	a.Adopt(n.handover.machine, base.Round, base.Time)
	n.lastCheckpoint.Store(&checkpoint.OwnVote{Round: base.Round, Digest: n.epochDigest})
	n.pool.Resubmit()
	l.orphans, l.checkpointed = true, n.cfg.Now()
	l.driver, err = driver.Restore(l.config(), *base, n.cfg.Now())
	return err
}

// switchPause is how long a member that was ready keeps reporting so after a switch, while the new graph starts, in ns.
const switchPause = int64(time.Second)

func (n *Node) switching() bool {
	return n.wasReady && n.member() && n.cfg.Now() < n.switchedAt+switchPause
}
