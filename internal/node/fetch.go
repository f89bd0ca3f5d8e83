package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// fetchPause is how long a node waits between two rounds of asking its peers.
const fetchPause = time.Second

// maxResumes is how often one transfer is resumed before the next peer is asked.
const maxResumes = 8

// steadyAfter is how long an answer must have kept transfer.MinRate to count as progress. Earlier
// breaks are then forgotten, and a stall is taken for a break of the link.
const steadyAfter = time.Minute

// fetcher catches up a node that gossip cannot help, because the missing events are too many, or no
// longer in memory. Such a node is called lost. The fetcher reads a peer's log or, if that is not
// enough, fetches and installs a peer's checkpoint.
type fetcher struct {
	node      *Node
	wanted    pace.Signal        // raised when the node lacks events that peers may have on disk
	installs  chan *installation // passes fetched checkpoints to the loop
	firstPeer int                // which peer is asked first; advances after each attempt; used only by run
	installed atomic.Bool        // a peer's checkpoint was installed, and the log after it was not read yet

	lostAtRound atomic.Uint64 // a round for which the members' feeds lack the events

	// Progress of the checkpoint or log being fetched; nil: nothing is being fetched.
	progress atomic.Pointer[checkpoint.Progress]

	// fetching is set while a checkpoint is being fetched. The node does not gossip meanwhile: it
	// cannot use its peers' new events, and asking them for old events that they no longer have
	// would only delay the transfer.
	fetching   atomic.Bool
	readingLog atomic.Bool // a peer's log is being read

	rivals   transfer.Rivals
	received atomic.Int64 // bytes of all answers
}

// run reads a peer's log whenever the node needs one, and fetches a checkpoint whenever the node is
// lost or must replace its state. It returns ErrInstalled once a checkpoint is on the disk.
func (f *fetcher) run(ctx context.Context) error {
	for pace.Await(ctx, f.wanted) {
		// A newly restored backup must not be replaced by a peer's data.
		if f.node.recovery.JustRestored() && !f.node.replacer.needed() {
			continue
		}
		if err := f.fetchFromAny(ctx); err != nil {
			return err
		}
	}
	return nil
}

// fetchFromAny asks one peer after the other for the missing log and then, if the node still cannot
// catch up, for a checkpoint. After a peer has exceeded the time limit, the next one may take twice
// as long, since members of earlier releases do not tell how large the state is.
func (f *fetcher) fetchFromAny(ctx context.Context) error {
	defer f.progress.Store(nil)
	defer func() { f.firstPeer++ }()
	f.readLogs(ctx)
	for limit := fetchLimit; f.needsCheckpoint() && ctx.Err() == nil; f.readLogs(ctx) {
		// Normal for a joining node until a member lets it connect.
		alone := (!f.node.member() || f.node.whyOutside() != "") && f.node.connected.Load() == 0
		tooNew := 0
		for _, peer := range f.peersToAsk() {
			if !f.needsCheckpoint() {
				break
			}
			if r := &f.node.replacer; r.needed() && !r.mayAsk(peer) {
				continue
			}

			err := f.whilePlausible(ctx, peer, limit, func(ctx context.Context) error { return f.fetchFrom(ctx, peer) })
			switch {
			case err == nil:
				return ErrInstalled
			case f.node.replacer.fetched != nil:
				return errReplace
			}
			if errors.Is(err, errTooLong) {
				limit *= 2
			}
			if errors.Is(err, level.ErrUnsupported) && peer < len(f.node.peers) { // former members may all lie
				tooNew++
			}
			if !alone {
				f.logFailure(peer, err)
			}
		}
		if tooNew > f.node.ballots.Faults {
			return level.ErrUnsupported
		}
		if err := f.node.replacer.endPass(ctx); err != nil {
			return err
		}

		if alone {
			pace.Sleep(ctx, changeCheckEvery)
		} else {
			pace.Sleep(ctx, fetchPause)
		}
	}
	return nil
}

// logFailure logs why a peer's checkpoint was not taken. It warns if an operator has to act.
func (f *fetcher) logFailure(peer int, err error) {
	log := f.node.cfg.Logger.With(f.node.memberField(peer), zap.Error(err))
	if advice := hint.Of(err); advice != "" {
		log.Warn("checkpoint cannot be fetched", zap.String("hint", advice))
		return
	}
	log.Info("checkpoint cannot be fetched")
}

// peersToAsk returns the peers to ask, in an order that changes each time. A malicious peer that
// always came first could keep this node busy with old certified checkpoints, or with logs that
// help only a little.
func (f *fetcher) peersToAsk() (peers []int) {
	n := f.node
	all := len(n.peers)
	if n.lacksState() && n.epoch > 0 { // members that have just left may be the only ones with the state
		all += len(n.lists[n.epoch-1].Without(n.list))
	}
	for i := range all {
		if peer := (n.cfg.Self + 1 + i) % all; peer != n.cfg.Self {
			peers = append(peers, peer)
		}
	}
	first := f.firstPeer % max(1, len(peers))
	return slices.Concat(peers[first:], peers[:first])
}

// request sends a request whose answer may be long. The answer is given up if it stalls, or if
// another member is much faster.
func (f *fetcher) request(ctx context.Context, peer int, r transfer.Request) (io.ReadCloser, error) {
	answer, err := f.rivals.Long(ctx, f.node.transport, peer, f.othersThan(peer), r)
	if err != nil {
		return nil, err
	}

	count := transfer.Counter(func(bytes int) { f.received.Add(int64(bytes)) })
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(answer, count), answer}, nil
}

// othersThan returns the members besides a peer and this node.
func (f *fetcher) othersThan(peer int) []int {
	return container.Indexes(len(f.node.peers), func(i int) bool { return i != f.node.cfg.Self && i != peer })
}

// within calls f with a time limit.
func within(ctx context.Context, limit time.Duration, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errTooLong)
	defer cancel()
	err := f(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// needsCheckpoint reports whether to fetch one now.
func (f *fetcher) needsCheckpoint() bool {
	if r := &f.node.replacer; r.needed() {
		return r.due()
	}
	return f.lost()
}

func (f *fetcher) lost() bool {
	p := f.node.driverStatus.Load()
	return p != nil && f.lostInState(p.State, p.Pending)
}

// lostInState reports whether the node needs a peer's log or checkpoint, given its driver's state
// and the round being decided.
func (f *fetcher) lostInState(s driver.State, pending uint64) bool {
	return !f.graphIsOver() && (f.node.lacksState() || f.node.role.lost(s, pending))
}

// graphIsOver reports whether the node has no use for any more of this hashgraph.
func (f *fetcher) graphIsOver() bool { return f.node.left || f.node.ended() || f.node.listIsOld() }

// fetchFrom fetches a checkpoint from a peer and installs it.
func (f *fetcher) fetchFrom(ctx context.Context, peer int) error {
	defer f.unmute()
	if r := &f.node.replacer; r.needed() {
		return r.fetchFrom(ctx, peer)
	}

	i, err := f.download(ctx, peer, f.node.driverStatus.Load().Pending)
	if err != nil {
		return err
	}
	defer f.release(i)
	return f.installOnLoop(ctx, i)
}

// download fetches and verifies a peer's checkpoint of the given round or later. It continues an
// earlier transfer. The caller must release the result.
func (f *fetcher) download(ctx context.Context, peer int, round uint64) (*installation, error) {
	n := f.node
	o, p, base, err := f.requestOffer(ctx, peer, round)
	if err != nil {
		return nil, err
	}
	p.Epoch = n.epoch // the votes were verified for this epoch, whatever the peer claims
	if p.Round < round {
		return nil, fmt.Errorf("check the offer: %w", errBackwards)
	}

	n.cfg.Logger.Info("fetching a checkpoint", n.memberField(peer), zap.Uint64("round", p.Round),
		zap.Uint64("index", p.Chain.Index), zap.Uint64("records", o.Records))
	target, err := n.cfg.Disk.NewImport(importIdentity(p))
	if err != nil {
		return nil, err
	}
	i := &installation{target: target, position: p, base: base, proof: checkpoint.EncodeVotes(o.Votes)}

	if err := f.fetchRecords(ctx, peer, target, o.Records, p); err != nil {
		f.release(i)
		return nil, fmt.Errorf("fetch the records: %w", err)
	}
	if err := n.role.mayInstall(ctx, target.State); err != nil {
		f.release(i)
		return nil, err
	}
	return i, nil
}

func (f *fetcher) release(i *installation) {
	if err := i.target.Close(); err != nil {
		f.node.cfg.Logger.Warn("cannot close fetched checkpoint", zap.Error(err))
	}
}

// requestOffer asks a peer for an offer, and checks that it is certified.
func (f *fetcher) requestOffer(
	ctx context.Context, peer int, round uint64,
) (*checkpoint.Offer, *checkpoint.Position, *driver.Snapshot, error) {
	n := f.node
	answer, err := f.request(ctx, peer, &transfer.CheckpointRequest{Round: round})
	if err != nil {
		return nil, nil, nil, fmt.Errorf("ask for an offer: %w", err)
	}
	defer answer.Close()
	if !f.needsCheckpoint() {
		return nil, nil, nil, errFound
	}

	// The offer has the events of many rounds, so it already needs the link. But a node that is
	// merely outvoted keeps ordering.
	if f.lost() {
		f.muteFor(&f.fetching)
	}
	o, err := checkpoint.ReadOffer(bufio.NewReader(answer), n.domain)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("ask for an offer: %w", err)
	}

	voters := checkpoint.Voters{
		Keys: n.cfg.Keys, Domain: n.domain, Begun: n.epochDigest, Least: n.voter.fallbackVotes(), Events: n.verifier,
		Spool: func(use func(*os.File) error) error { return n.cfg.Disk.Spool(use) },
	}
	p, base, err := voters.Check(o)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("check the offer: %w", err)
	}
	return o, p, base, nil
}

// resume repeats an attempt whose connection broke, unless its error is final. Another peer would
// offer another checkpoint, and all would begin anew. So resume waits for this peer, but in all no
// longer than the transfer has run, and never longer than the peer keeps the checkpoint.
func resume(ctx context.Context, final func(error) bool, attempt func() (began bool, err error)) error {
	var credit, ran time.Duration
	steady := false
	for breaks := 0; ; {
		start := time.Now()
		began, err := attempt()
		if began && time.Since(start) >= steadyAfter {
			steady = true
			breaks = 0
		}

		tooSlow := errors.Is(err, transfer.ErrOutrun) || !steady && errors.Is(err, transfer.ErrStalled)
		if err == nil || final(err) || tooSlow || transfer.Refused(err, errNothing) {
			return err
		}

		if began {
			breaks++
			ran += time.Since(start)
			credit = min(transfer.Grace(servedFor, ran), credit+time.Since(start))
		} else {
			credit -= time.Since(start)
		}
		credit -= fetchPause
		if breaks > maxResumes || credit < 0 || !pace.Sleep(ctx, fetchPause) {
			return err
		}
	}
}

// installation is a completely fetched checkpoint, ready to be installed.
type installation struct {
	target   *store.Import
	position *checkpoint.Position
	base     *driver.Snapshot
	proof    []byte
	done     chan error // capacity 1: receives the result of the installation
}

// installOnLoop passes a checkpoint to the consensus loop for installation. Once the installation
// has begun, installOnLoop waits for its end even if ctx is done, because the loop is using the
// fetched files.
func (f *fetcher) installOnLoop(ctx context.Context, i *installation) error {
	i.done = make(chan error, 1)
	if !pace.Send(ctx, f.installs, i) {
		return ctx.Err()
	}
	return <-i.done
}

// Reasons not to fetch or install a checkpoint.
var (
	errBackwards = errors.New("checkpoint is not newer than local state")
	errFound     = errors.New("missing events are available from peers again")
	errOver      = errors.New("the members have changed")
)

// install replaces this node's state with a checkpoint, which takes effect at the next start, if it
// is newer. It runs on the consensus loop, so that no event is made meanwhile. Such an event would
// be lost with the old log, and the node would later sign another event with the same number. The
// latest own event is stored with the checkpoint, since peers may not have it.
func (l *loop) install(i *installation) error {
	switch pending := l.driver.Engine().Pending(); {
	case l.node.fetcher.graphIsOver():
		return errOver
	case i.position.Round < pending:
		return errBackwards
	case !l.node.recovery.BeginCheckpoint(i.position.Round):
		return ErrEpoch
	}
	if own := l.node.lastOwn.Load(); own != nil {
		i.base.AddLast(own)
	}
	m := i.position.Meta(nil)
	if err := l.node.levels.require(m.Level); err != nil {
		return err
	}
	return i.target.Install(l.node.encodeBase(i.base), m.Append(nil), i.proof)
}

// mute reports whether this node must not send gossip, because the peers' answers would delay the
// transfer of a checkpoint or log.
func (l *loop) mute() bool {
	f := &l.node.fetcher
	return (f.readingLog.Load() || f.fetching.Load()) && l.driver.State() != driver.Active
}

// resyncAfterMute tells the driver that messages to all connected peers were lost, once the node
// may send gossip again (see mute).
func (l *loop) resyncAfterMute(now int64) {
	if !l.silent || l.node.fetcher.fetching.Load() || l.node.fetcher.readingLog.Load() {
		return
	}
	l.silent = false
	for peer, box := range l.node.peers {
		if box.connected {
			l.driver.Lost(peer, now)
		}
	}
}

// muteFor sets fetching or readingLog, and so leaves the link to that transfer.
func (f *fetcher) muteFor(kind *atomic.Bool) {
	kind.Store(true)
	f.node.wake()
}

// unmute lets this node gossip again after it has fetched records or read a log. Callers stop
// gossip only once a peer has begun to answer, because it may be that no peer ever answers, and
// gossip may still bring the missing events.
func (f *fetcher) unmute() {
	f.fetching.Store(false)
	f.readingLog.Store(false)
	f.node.wake()
}

// needsLink reports whether the node is catching up, so that its history should not use the link.
// Members wait for each other but not for a follower, which gains only what its feed leaves free.
func (s *shared) needsLink(readerWaits bool) bool {
	f := &s.present.Load().fetcher
	return f.fetching.Load() || f.readingLog.Load() || s.relay != nil && s.relay.NeedsLink(readerWaits)
}
