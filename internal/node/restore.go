package node

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/store"
)

// ErrUnloadable means that the data has the right checksums, but is malformed or inconsistent. That
// points to a bug rather than to the disk, so the caller must keep it; see Config.Unusable.
var ErrUnloadable = checkpoint.ErrUnloadable

// Bounds on the events that are replayed at once, and on their bytes.
const (
	replayBatch = 256
	replayBytes = 4 << 20
)

// restore restores the driver and the state machine from the disk.
func (n *Node) restore(ctx context.Context, l *loop, a *applier.Applier) error {
	if n.handover != nil {
		return n.takeOver(l, a)
	}

	r := n.recovered
	n.levels.noteRequired(r.Level)
	if n.unusable() && !n.staleData {
		n.restoreUnusable(ctx)
	}
	if n.lacksState() {
		if n.left {
			n.cfg.History.HandOver()
		}
		return nil
	}
	if err := n.logDamage(&r); err != nil {
		return err
	}

	if r.Base != nil {
		if err := n.restoreCheckpoint(ctx, l, a, &r); err != nil {
			return fmt.Errorf("restore the checkpoint: %w", err)
		}
	}
	n.cfg.History.YieldTo(n.needsLink)
	n.cfg.History.Resume(a.Machine())

	events, err := n.replay(ctx, l, a)
	if err == nil && a.LevelUnsupported() {
		err = level.ErrUnsupported
	}
	if err != nil {
		return fmt.Errorf("replay the log: %w", err)
	}
	if n.outdated() {
		return n.enterNextEpoch(a)
	}

	// An empty log means that the checkpoint came from a peer.
	n.fetcher.installed.Store(r.Base != nil && events == 0 && n.member())

	// This checkpoint may be a replacement. Fetching it again would displace the data that was set aside.
	if len(n.cfg.Disk.Aside()) > 0 {
		n.replacer.tried = n.checkpointRound()
	}

	// The driver keeps older events for peers that lag.
	if err := n.readBatches(ctx, n.cfg.Disk.Old, l.driver.RestoreAncient); err != nil {
		n.cfg.Logger.Warn("older part of the log cannot be read", zap.Error(err))
	}

	l.orphans = n.member() && (a.Machine().Serves(n.number()) || n.list.Number > 1)
	n.applied.Update(a.Machine())
	n.startClock(a.Machine())

	own := uint64(0)
	if last := n.lastOwn.Load(); last != nil {
		own = last.Seq
	}
	n.cfg.Logger.Info("restored from disk", zap.Uint64("index", a.Machine().Index()),
		zap.Uint64("level", a.Machine().Level()), zap.Uint64("round", l.driver.Status().Pending),
		zap.Uint64("own", own))
	return ctx.Err()
}

// logDamage logs the damage that was found on the disk. It returns an error if the log is corrupt
// and the node has no peer to repair it.
func (n *Node) logDamage(r *store.Recovered) error {
	if r.CutBytes > 0 {
		n.cfg.Logger.Warn("log ended in an incomplete record; removed it", zap.Int64("bytes", r.CutBytes))
	}
	if r.Unsure {
		n.cfg.Logger.Warn("unclean shutdown: last events may be lost; waiting up to 10s for members")
	}

	if r.Corrupt == nil {
		return nil
	}
	if len(n.cfg.Keys) == 1 && n.cfg.Follower == 0 {
		return fmt.Errorf("the log is corrupt and there is no peer to repair it from; restore a backup: %w", r.Corrupt)
	}
	n.cfg.Logger.Error("the log is corrupt; what comes after is fetched from peers", zap.Error(r.Corrupt))
	return nil
}

// restoreCheckpoint restores the node from the last checkpoint.
func (n *Node) restoreCheckpoint(ctx context.Context, l *loop, a *applier.Applier, r *store.Recovered) error {
	m, err := checkpoint.DecodeMeta(r.Meta)
	if err != nil {
		return unloadable(err)
	}
	base, err := driver.DecodeSnapshot(r.Base, n.domain)
	if err != nil {
		return unloadable(err)
	}
	if err := n.loadCheckpoint(ctx, l, a, m, base, n.cfg.Disk.State); err != nil {
		return err
	}

	n.saved.Store(a.Machine().CountedBytes())
	n.applied.Chain.Store(&m.Chain)
	n.feed.Add(base.Events)
	n.trackOwnEvents(base.AllEvents())
	n.voter.restore(m, r.Proof)
	return nil
}

// loadCheckpoint gives the loop its driver and the applier its state machine, and checks that they
// match the checkpoint's digest. It changes nothing else.
func (n *Node) loadCheckpoint(
	ctx context.Context, l *loop, a *applier.Applier,
	m *checkpoint.Meta, base *driver.Snapshot, records checkpoint.Records,
) (err error) {
	l.driver, err = driver.Restore(l.config(), *base, n.cfg.Now())
	if err != nil {
		return unloadable(err)
	}

	machine, err := n.load(ctx, records)
	if err != nil {
		return err
	}
	a.Adopt(machine, base.Round, base.Time)

	p := a.Position(m.Epoch, base)
	p.Chain = m.Chain
	if p.Digest() != m.Digest {
		return unloadable(errors.New("state, log position and consensus snapshot do not match"))
	}
	return nil
}

// restoreUnusable reads what a node needs although it cannot use its state: the votes with which it
// offers that state, its last events, and how far its log goes. It can do without each.
func (n *Node) restoreUnusable(ctx context.Context) {
	r := &n.recovered
	if m, err := checkpoint.DecodeMeta(r.Meta); err == nil {
		n.voter.restore(m, r.Proof)
		n.replacer.reached = m.Round
	}

	track := func(events []*event.Event) {
		n.trackOwnEvents(events)
		for _, e := range events {
			n.replacer.reached = max(n.replacer.reached, e.BirthRound)
			n.replacer.keepOwn(e)
		}
	}
	if base, err := driver.DecodeSnapshot(r.Base, n.domain); err == nil {
		track(base.AllEvents())
	}
	if err := n.readBatches(ctx, n.cfg.Disk.Replay, track); err != nil {
		n.lastOwn.Store(nil)
	}
}

// unloadable wraps an error about invalid data in ErrUnloadable, unless the data merely has an
// unsupported version. I/O errors must not be passed here: they may be temporary, and the store
// reports damage itself.
func unloadable(err error) error {
	if errors.Is(err, store.ErrVersion) || errors.Is(err, driver.ErrVersion) {
		return err
	}
	return checkpoint.Unloadable(err)
}

// load loads a state machine, unless ctx ends first.
func (n *Node) load(ctx context.Context, from checkpoint.Records) (*replica.Machine, error) {
	records := checkpoint.Records(func(f func(key, value []byte) error) error {
		return from(func(key, value []byte) error { return errors.Join(f(key, value), ctx.Err()) })
	})

	m, err := records.Machine(len(n.founders))
	if errors.Is(err, command.ErrMalformed) {
		err = unloadable(err)
	}
	return m, err
}

// replay replays the log since the checkpoint, and applies the rounds that this decides. It returns
// the number of events.
func (n *Node) replay(ctx context.Context, l *loop, a *applier.Applier) (events int, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	err = n.readBatches(ctx, n.cfg.Disk.Replay, func(batch []*event.Event) {
		events += len(batch)
		n.trackOwnEvents(batch)
		n.feed.Add(batch)

		l.driver.Replay(batch, n.cfg.Now())
		r := l.driver.Ready()
		l.logFewJudges(r.Ordered)
		for _, s := range applier.Stages(&r, 0) {
			// Later rounds are not carried into the next epoch.
			if n.ended() {
				continue
			}
			if n.outdated() && s.Number > n.notes.Links[n.epoch].Round() {
				continue
			}
			a.Replay(&s)
		}
		if a.Err() != nil {
			stop()
			return
		}

		l.driver.Advance()
		n.replayed.Store(a.Machine().Index())
	})
	if a.Err() != nil {
		return events, a.Err()
	}
	return events, err
}

// readBatches decodes the events that the function read yields and passes them to f in batches,
// until ctx is done. The last batch may be empty.
func (n *Node) readBatches(
	ctx context.Context, read func(func(record []byte) error) error, f func([]*event.Event),
) error {
	batch := make([]*event.Event, 0, replayBatch)
	bytes := 0
	err := read(func(record []byte) error {
		e, _, err := event.Decode(record, n.domain)
		if err != nil {
			return unloadable(err)
		}

		batch = append(batch, e)
		bytes += len(record)
		if len(batch) == replayBatch || bytes >= replayBytes {
			f(batch)
			clear(batch)
			bytes = 0
			batch = batch[:0]
		}
		return ctx.Err()
	})
	if err == nil {
		f(batch)
	}
	return err
}

func (n *Node) trackOwnEvents(events []*event.Event) {
	for _, e := range events {
		n.trackOwnEvent(e)
	}
}

// trackOwnEvent records the event if it is this node's newest.
func (n *Node) trackOwnEvent(e *event.Event) {
	last := n.lastOwn.Load()
	newer := last == nil || e.Seq > last.Seq
	if e.Creator == n.cfg.Self && newer {
		n.lastOwn.Store(e)
	}
}
