package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/dispute"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// ErrBadReplacement ends Run if the state that was to replace this node's cannot be loaded or
// installed. The node's data is unchanged.
var ErrBadReplacement = errors.New("cannot use the state that was fetched from a member")

// errReplace ends the node's goroutines, so that it can load and install a replacement.
var errReplace = errors.New("the node is replacing its state")

// unloadableWayOut is for a node whose state does not load, and that gets no other. Only an operator
// may give up what no other member has.
const unloadableWayOut = "start all members; if that fails, use a corrected release, " +
	"or, if the others have their data, give up the messages that only this node has, which may be acknowledged: " +
	"stop this node, move its data directory away, and keep it"

// Reasons not to take a replacement.
var (
	errVotesChanged = errors.New("the votes have changed during the transfer")

	errOnlyCopy = hint.With(errors.New("the running members may lack messages of this node's log; start the others"),
		unloadableWayOut)

	errNoCheckpoint = hint.With(errors.New("the member has no checkpoint to replace this node's state"),
		unloadableWayOut)

	errNoNewer = hint.With(errors.New("the member has no newer checkpoint than the one that led to this state"),
		"start the other members; if no quorum returns, stop all nodes, "+
			"and run foxmq members recover on the leading member with the highest index")
)

// lastOffersFor is how long a node still offers its unusable state before it gives up. Its peers may
// be in the same situation, and need a second state to find that out.
const lastOffersFor = 5 * time.Second

// ownEventsKept is how many of its last events a node with an unusable state can hand over. The driver
// rarely makes more than 12 that a supermajority has not built on; see driver.Policy.MaxUnechoed.
const ownEventsKept = 16

// replacer gets another state for a node that is outvoted, or cannot use its own (Config.Unusable).
// The cause may be a bug that all nodes share, so the data stays in place until the replacement is
// fetched, verified and loaded. The replacer runs on the fetcher's goroutine.
type replacer struct {
	node       *Node
	holds      atomic.Bool   // the node makes no events, since it is about to give up its log
	fetched    *installation // set with errReplace
	handedOver bool          // the result of handOverEvents
	tried      uint64        // the round of the checkpoint at the start; 0 unless data was set aside

	// For a state that is unusable.
	own      []*event.Event // the last events of this node in its log
	reached  uint64         // the last round that the own log may have decided
	badRound uint64         // that of the latest fetched state that did not load
	badHash  int            // how many peers' records did not match their hash in this pass
	failure  error          // why the members' state is of no use either
	lastPass bool
}

// unusable reports whether the node runs without its state, only to get another one.
func (n *Node) unusable() bool { return n.cfg.Unusable != nil }

// unloadable reports whether the node's state is unusable because it does not load.
func (n *Node) unloadable() bool { return errors.Is(n.cfg.Unusable, ErrUnloadable) }

// needed reports whether the node's state must be replaced, now or in its turn.
func (r *replacer) needed() bool {
	return r.node.unusable() || r.node.split.verdict.Load().Standing == dispute.Outvoted
}

// due reports whether a replacement should be fetched now.
func (r *replacer) due() bool {
	n := r.node
	return n.unusable() && !n.fetcher.graphIsOver() || n.split.hasTurn.Load()
}

// mayAsk reports whether a peer's state can be the replacement. The votes in an offer do not show
// that: both sides of a tie have enough of them.
func (r *replacer) mayAsk(peer int) bool {
	return r.node.unusable() || slices.Contains(r.node.split.verdict.Load().Leaders(), peer)
}

// download fetches a checkpoint from the disputed round on, or from the end of the own log. From an
// earlier one, the node would probably compute the same state again. But that is the only chance if
// no more rounds are decided. None is tried twice, since each attempt displaces data that was set aside.
func (r *replacer) download(ctx context.Context, peer int) (*installation, error) {
	n := r.node
	v := n.split.verdict.Load()
	least := r.badRound + 1

	i, err := n.fetcher.download(ctx, peer, max(least, r.reached, v.Since))
	if !transfer.Refused(err, errNothing) || n.split.verdict.Load().Round != v.Round {
		return i, err
	}

	i, err = n.fetcher.download(ctx, peer, max(least, r.tried+1))
	switch nothing := transfer.Refused(err, errNothing); {
	case nothing && r.tried > 0:
		return nil, errNoNewer
	case nothing && n.member() && n.unloadable() && r.failure == nil:
		return nil, errNoCheckpoint
	}
	return i, err
}

// fetchFrom returns errReplace once it has a peer's checkpoint, and the node is ready to stop.
func (r *replacer) fetchFrom(ctx context.Context, peer int) error {
	n := r.node
	i, err := r.download(ctx, peer)
	if errors.Is(err, checkpoint.ErrUncertified) && n.unusable() {
		r.badHash++
	}
	if err != nil {
		return err
	}

	if err := r.accept(ctx, peer, i); err != nil {
		r.holds.Store(false)
		n.fetcher.release(i)
		return err
	}
	r.fetched = i
	return errReplace
}

// endPass is called when all peers have been asked in vain. It returns ErrBadReplacement if their
// state is unusable too. They get one more pass, since a newer checkpoint may lack the bad record.
func (r *replacer) endPass(ctx context.Context) error {
	if r.badHash > r.node.ballots.Faults {
		r.failure = checkpoint.Unloadable(checkpoint.ErrUncertified)
	}
	r.badHash = 0

	if !r.lastPass {
		r.lastPass = r.failure != nil
		return nil
	}
	pace.Sleep(ctx, lastOffersFor)
	return fmt.Errorf("%w: %w", ErrBadReplacement, r.failure)
}

// accept makes the last checks before the node stops.
func (r *replacer) accept(ctx context.Context, peer int, i *installation) error {
	n := r.node
	if n.unusable() { // it has no state that must leave the memory first
		err := r.load(ctx, i)
		if errors.Is(err, ErrUnloadable) {
			r.failure = err
			r.badRound = i.position.Round
		}
		if err != nil {
			return err
		}

		if n.member() && i.position.Round < r.reached && !r.logIsElsewhere(ctx) {
			return errOnlyCopy
		}
	}

	r.handedOver = r.handOverEvents(ctx, peer)

	if !r.due() || !r.mayAsk(peer) {
		return errVotesChanged
	}
	return ctx.Err()
}

// handOverEvents stops making events, and reports whether the peer has got the last one, and with it
// all its ancestors. Otherwise those may go with the old log, and the node could not continue from
// that event.
func (r *replacer) handOverEvents(ctx context.Context, peer int) bool {
	n := r.node
	if !n.member() || peer >= len(n.peers) {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	r.holds.Store(true)
	if !n.inspectDriver(ctx, peer, func(d *driver.Driver) { d.Hold(true) }) {
		return false
	}
	return r.awaitLastOwn(ctx, peer)
}

// awaitLastOwn reports whether a peer has this node's last event before ctx ends.
func (r *replacer) awaitLastOwn(ctx context.Context, peer int) bool {
	for r.node.lastOwn.Load() != nil && ctx.Err() == nil {
		if r.hasLastOwn(ctx, peer) {
			return true
		}
		pace.Sleep(ctx, relayEvery)
	}
	return false
}

// logIsElsewhere reports whether a correct member has this node's last event. It then has all
// messages that were acknowledged because this node had them. It first sends the last events to the
// peers that lack them, as the driver would after a start: they may have got no copy before the stop.
func (r *replacer) logIsElsewhere(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()

	n := r.node
	var have atomic.Int32
	pace.Parallel(n.fetcher.othersThan(noPeer), func(_, peer int) {
		if !r.hasLastOwn(ctx, peer) {
			r.sendOwn(peer)
			if !r.awaitLastOwn(ctx, peer) {
				return
			}
		}
		if int(have.Add(1)) > n.ballots.Faults {
			cancel()
		}
	})
	return int(have.Load()) > n.ballots.Faults
}

// keepOwn keeps an event of the log for sendOwn, if this node has made it.
func (r *replacer) keepOwn(e *event.Event) {
	if e.Creator != r.node.cfg.Self {
		return
	}
	if len(r.own) == ownEventsKept {
		r.own = slices.Delete(r.own, 0, 1)
	}
	r.own = append(r.own, e)
}

// sendOwn sends this node's last events, each by itself, since two may be too large for a message.
// The next attempt repeats those that are lost.
func (r *replacer) sendOwn(peer int) {
	for _, e := range r.own {
		r.node.transport.Send(peer, &event.Message{Events: []*event.Event{e}})
	}
}

func (r *replacer) hasLastOwn(ctx context.Context, peer int) bool {
	answer, err := r.node.askTips(ctx, peer, peer)
	own := r.node.lastOwn.Load()
	if err != nil || own == nil {
		return false
	}
	return slices.ContainsFunc(answer.Tips, func(t event.Tip) bool { return t.ID == own.ID() })
}

// load tries a replacement with the code of a start, and drops the result.
func (r *replacer) load(ctx context.Context, i *installation) error {
	n := r.node
	meta := i.position.Meta(nil)
	err := n.loadCheckpoint(ctx, newLoop(n, nil), n.newApplier(nil), &meta, i.base, i.target.State)
	runtime.GC()
	return err
}

// finish takes the error with which the node's goroutines have ended. If that is errReplace, it
// installs the replacement and returns ErrInstalled.
func (r *replacer) finish(ctx context.Context, a *applier.Applier, ended error) error {
	n := r.node
	if r.fetched != nil {
		defer n.fetcher.release(r.fetched)
	}
	if !errors.Is(ended, errReplace) {
		return ended
	}

	var err error
	if !n.unusable() {
		r.freeState(a)
		err = r.load(ctx, r.fetched)
	}
	if err == nil {
		err = r.install()
	}
	if err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%w: %w", ErrBadReplacement, err))
	}
	return ErrInstalled
}

// freeState drops the state machine, since two may not fit into the memory.
func (r *replacer) freeState(a *applier.Applier) {
	a.Adopt(replica.New(len(r.node.founders), limit.Defaults), 0, 0)
	a.TakeChanges()
	if r.node.handover != nil {
		r.node.handover.machine = nil
	}
	runtime.GC()
}

func (r *replacer) install() error {
	n := r.node
	i := r.fetched
	meta := i.position.Meta(nil)
	if err := n.levels.require(meta.Level); err != nil {
		return err
	}

	switch {
	case r.handedOver:
		i.base.AddLast(n.lastOwn.Load())
	case n.member():
		if err := n.recovery.GiveUpLog(); err != nil {
			return err
		}
	}

	aside, err := i.target.InstallAndSetAside(n.encodeBase(i.base), meta.Append(nil), i.proof)
	if err != nil {
		return err
	}

	why := n.cfg.Unusable
	if why == nil {
		why = n.voter.divergence(n.split.verdict.Load().Since)
	}
	n.cfg.Logger.Error("this node's state is wrong; it is kept aside, and replaced by that of the other members",
		zap.Error(why), zap.String("kept_in", aside))
	return nil
}
