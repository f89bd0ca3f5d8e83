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
	"github.com/foxmq/foxmq/internal/store"
)

// Disk stores events and checkpoints. *store.Store implements it.
type Disk interface {
	// SetLevel locks out programs that do not support the machine level, before it returns.
	SetLevel(level uint64) error
	// SetEpoch locks out programs that do not support epochs. SetNotes stores the node's epoch notes. Both are durable when they
	// return.
	SetEpoch(later bool) error
	SetNotes(notes []byte) error
	// Append writes records to the log. After an error none of them is stored, and they may be appended again. Records that are not
	// urgent can be lost in a power failure until the next urgent ones are written.
	Append(records []store.Record, urgent bool) error
	// Sync returns when everything appended is durable.
	Sync() error
	// Rotate begins a new segment of the log.
	Rotate() (segment uint64, err error)
	// Commit writes a checkpoint: the changes of the state, a consensus snapshot, and the segment with which the log continues.
	Commit(store.Checkpoint) error
	// Trim removes the old log that a checkpoint marked Untrimmed has left behind.
	Trim()
	// Damaged reports whether the state on the disk is known to need a full checkpoint.
	Damaged() bool
	// Purge removes everything older than the last checkpoint, and stores a mark, which Purged returns. Aside lists the directories
	// that were set aside; Purge does not touch them.
	Purge(ctx context.Context, mark uint64) error
	Purged() uint64
	Aside() []string
	Archive
}

// Archive is the part of a Disk from which the node starts, serves its peers, and installs their checkpoints.
type Archive interface {
	Recovered() store.Recovered
	// View returns the last checkpoint. NewImport collects a checkpoint that is being fetched.
	View() (*store.View, error)
	NewImport(identity []byte) (*store.Import, error)
	// State calls f with the records of the last checkpoint. Replay calls it with the log after that checkpoint, and Old with what
	// is left of the log before it. The oldest records come first.
	State(f func(key, value []byte) error) error
	Replay(f func(record []byte) error) error
	Old(f func(record []byte) error) error
}

// ErrCorrupt means that the data on disk is unreadable or inconsistent. The caller must set the data directory aside; the node
// can start without it, and gets the state from its peers.
var ErrCorrupt = errors.New("the data directory is corrupt")

// replayBatch is how many events are replayed at once.
const replayBatch = 256

// restore restores the driver and the state machine from the disk.
func (n *Node) restore(ctx context.Context, l *loop, a *applier.Applier) error {
	if n.cfg.Disk == nil {
		return nil
	}
	if n.handover != nil {
		return n.takeOver(l, a)
	}
	r := n.recovered
	n.levels.noteRequired(r.Level)
	if n.lacksState() {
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
	n.installed.Store(r.Base != nil && events == 0 && n.member()) // no log after the checkpoint means that it came from a peer
	if err := n.loadOldEvents(ctx, l); err != nil {
		n.cfg.Logger.Warn("older part of the log cannot be read", zap.Error(err))
	}
	l.orphans = n.member() && (a.Machine().Serves(n.number()) || n.list.Number > 1)
	n.applied.Update(a.Machine())
	n.cfg.Clock.Agreed(a.Machine().Time())
	n.watchDeadline(a.Machine())
	own := uint64(0)
	if last := n.lastOwn.Load(); last != nil {
		own = last.Seq
	}
	n.cfg.Logger.Info("restored from disk", zap.Uint64("index", a.Machine().Index()),
		zap.Uint64("level", a.Machine().Level()), zap.Uint64("round", l.driver.Status().Pending), zap.Uint64("own", own))
	return ctx.Err()
}

// logDamage logs what is wrong with the disk. A node without peers cannot repair a log.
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
	if len(n.cfg.Keys) == 1 {
		return fmt.Errorf("the log is corrupt and there is no peer to repair it from; restore a backup: %w", r.Corrupt)
	}
	n.cfg.Logger.Error("the log is corrupt; what comes after is fetched from peers", zap.Error(r.Corrupt))
	return nil
}

// restoreCheckpoint restores the driver and the state machine from the last checkpoint, whose parts must belong together.
func (n *Node) restoreCheckpoint(ctx context.Context, l *loop, a *applier.Applier, r *store.Recovered) error {
	m, err := checkpoint.DecodeMeta(r.Meta)
	if err != nil {
		return corrupt(err)
	}
	base, err := driver.DecodeSnapshot(r.Base, n.domain)
	if err != nil {
		return corrupt(err)
	}
	if l.driver, err = driver.Restore(l.config(), *base, n.cfg.Now()); err != nil {
		return corrupt(err)
	}
	machine, err := n.load(ctx)
	if err != nil {
		return err
	}
	a.Adopt(machine, base.Round, base.Time)
	n.feed.add(base.Events)
	n.applied.Chain.Store(&m.Chain)
	if a.Position(m.Epoch, base).Digest() != m.Digest {
		return corrupt(errors.New("state, log position and consensus snapshot do not match"))
	}
	_ = base.EachEvent(func(e *event.Event) error { n.trackOwnEvent(e); return nil })
	for _, v := range m.Votes {
		n.vote(v.Round, v.Digest)
	}
	n.restoreVotes(r.Proof)
	n.vote(m.Round, m.Digest)
	n.lastCheckpoint.Store(&checkpoint.OwnVote{Round: m.Round, Digest: m.Digest})
	return nil
}

// restoreVotes restores the votes of the certificate that was stored with the last checkpoint.
func (n *Node) restoreVotes(proof []byte) {
	m, err := event.DecodeMessage(proof, n.domain)
	if err != nil {
		return // there is none, or another program wrote it
	}
	for _, v := range m.Votes {
		if v.Creator < len(n.cfg.Keys) && v.Creator != n.cfg.Self && v.Verify(n.cfg.Keys[v.Creator], n.domain) {
			n.ballots.add(v)
		}
	}
}

// corrupt wraps the error of data that was read but is invalid in ErrCorrupt. I/O errors must not be passed here: they may be
// temporary, and the store reports damage itself.
func corrupt(err error) error {
	if errors.Is(err, store.ErrVersion) || errors.Is(err, driver.ErrVersion) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrCorrupt, err)
}

// load loads the state machine from the disk.
func (n *Node) load(ctx context.Context) (*replica.Machine, error) {
	m, err := checkpoint.Records(func(f func(key, value []byte) error) error {
		return n.cfg.Disk.State(func(key, value []byte) error { return errors.Join(f(key, value), ctx.Err()) })
	}).Machine(len(n.founders))
	if errors.Is(err, replica.ErrMalformed) {
		err = corrupt(err)
	}
	return m, err
}

// replay replays the log since the checkpoint, and applies the rounds that this decides. It returns the number of events.
func (n *Node) replay(ctx context.Context, l *loop, a *applier.Applier) (events int, err error) {
	err = n.readBatches(ctx, n.cfg.Disk.Replay, func(piece []*event.Event) {
		events += len(piece)
		for _, e := range piece {
			n.trackOwnEvent(e)
		}
		n.feed.add(piece)
		l.driver.Replay(piece, n.cfg.Now())
		r := l.driver.Ready()
		for _, s := range applier.Stages(&r, 0) {
			if !n.ended() && (!n.outdated() || s.Number <= n.notes.Links[n.epoch].Round()) { // later rounds are not carried into the next epoch
				a.Replay(&s)
			}
		}
		l.driver.Advance()
		n.replayed.Store(a.Machine().Index())
	})
	return events, err
}

// loadOldEvents gives the driver older events from the log, for peers that lag.
func (n *Node) loadOldEvents(ctx context.Context, l *loop) error {
	return n.readBatches(ctx, n.cfg.Disk.Old, l.driver.Recollect)
}

// readBatches decodes the events that read yields and passes them to f in batches, until ctx is done. The last batch may be empty.
func (n *Node) readBatches(ctx context.Context, read func(func(record []byte) error) error, f func([]*event.Event)) error {
	piece := make([]*event.Event, 0, replayBatch)
	err := read(func(record []byte) error {
		e, _, err := event.Decode(record, n.domain)
		if err != nil {
			return corrupt(err)
		}
		if piece = append(piece, e); len(piece) == replayBatch {
			f(piece)
			piece = piece[:0]
		}
		return ctx.Err()
	})
	if err == nil {
		f(piece)
	}
	return err
}

// trackOwnEvent records the event if it is this node's newest.
func (n *Node) trackOwnEvent(e *event.Event) {
	if last := n.lastOwn.Load(); e.Creator == n.cfg.Self && (last == nil || e.Seq > last.Seq) {
		n.lastOwn.Store(e)
	}
}
