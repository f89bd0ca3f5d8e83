package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Errors of Run when the cluster has begun another epoch, that is, a new hashgraph (package epoch).
var (
	// ErrEpoch: the caller must start the node again, in the new epoch.
	ErrEpoch = recovery.ErrEpoch
	// ErrPast: the new epoch began with a state that differs from the one on this node's disk. The
	// caller must set the data directory aside and start the node again without it.
	ErrPast = errors.New("the cluster continued without this node, from another state")
	// ErrHistories: the others started again without data. An operator must decide which data
	// to keep.
	ErrHistories = recovery.ErrHistories
)

// errUnrepeatable means that a replay of the log does not give the state with which this node has ended
// an epoch. All members may meet the same bug, so the data must stay in place.
var errUnrepeatable = fmt.Errorf(
	"%w after a restart; if no member becomes ready, stop all, and run foxmq members recover on one that says this",
	ErrDiverged)

// openEpoch determines the node's epoch: the epoch of its checkpoint or, if it has no data, the
// latest epoch in the epoch.Notes on disk.
func (n *Node) openEpoch() (err error) {
	n.recovered = n.cfg.Disk.Recovered()
	r := &n.recovered
	n.notes, err = epoch.DecodeNotes(r.Notes)
	if err != nil {
		return err
	}
	if r.Copied { // a copied directory may lack own events; record that now, since the store reports it only once
		n.notes.Forgotten = true
		if err := n.writeNotes(&n.notes); err != nil {
			return err
		}
	}
	if r.Empty && n.notes.BeganEmpty {
		n.epoch = n.notes.Number() - 1 // Node.restore then enters the next epoch
	} else if r.Empty {
		n.epoch = n.notes.Number()
	} else if m, err := checkpoint.DecodeMeta(r.Meta); err == nil { // Node.restore reports a decoding error later
		n.epoch = min(m.Epoch, n.notes.Number())
	}
	n.staleData = (n.notes.Behind || n.unusable()) && n.outdated()
	if n.staleData {
		n.epoch = n.notes.Number()
	}
	return nil
}

// Epoch returns the number of the current epoch and its domain, the hash that binds the signatures
// of events to that epoch.
func (n *Node) Epoch() (number uint64, domain event.Domain) { return n.epoch, n.domain }

// WentBackTo reports whether the whole cluster has continued from this member's backup, which is of
// the given round. If another member had newer data, this one only catches up. Call it before Run:
// a recovery starts the node again.
func (n *Node) WentBackTo(round uint64) bool {
	for _, l := range n.notes.Links {
		if l.Round() >= round {
			return l.Change == nil && l.Round() == round
		}
	}
	return len(n.list.Members) == 1 // a single member needs no recovery
}

// lacksState reports whether the node lacks the state with which the current epoch began, or
// cannot use it. It must then fetch a checkpoint first.
func (n *Node) lacksState() bool {
	laterEpoch := n.epoch > 0 || n.cfg.Expected != nil && n.cfg.Expected.Number > 1
	return n.unusable() || n.staleData || n.recovered.Empty && laterEpoch
}

// lostDataPath returns the location of the data that this node has lost, or "" if the node is new
// or has data.
func (n *Node) lostDataPath() string {
	if !n.recovered.Empty {
		return ""
	}
	return n.cfg.Past
}

// outdated reports whether the members have begun a later epoch than that of the data on disk.
func (n *Node) outdated() bool { return n.epoch < n.notes.Number() }

// enterNextEpoch begins the next epoch with the state restored from disk, if that is the state
// which the members have signed as the epoch's start. It returns ErrEpoch once the first checkpoint
// of the new epoch is written.
func (n *Node) enterNextEpoch(a *applier.Applier) error {
	if err := a.Guard(a.Collect); err != nil {
		return err
	}

	link := &n.notes.Links[n.epoch]
	round, _ := a.Round()
	p, base := n.nextEpochStart(a)
	switch {
	case n.epoch+1 < n.notes.Number():
		return ErrPast
	case p.Digest() == link.State():
		return n.beginEpoch(a, p, base)
	case round == link.Round() && n.hadStateOf(link):
		return errUnrepeatable
	}
	return ErrPast
}

// hadStateOf reports whether this node has once computed the state that a stored link names.
func (n *Node) hadStateOf(link *epoch.Link) bool {
	if link.Change != nil {
		return !n.notes.Behind
	}
	return slices.ContainsFunc(link.Seals, func(s event.RecoveryReport) bool { return s.Creator == n.cfg.Self })
}

// storeSealedState begins the next epoch with the state in memory, if a recovery has sealed that
// state. With a bug, a replay of the log might not compute it again. All other goroutines of Run have
// ended. The result is ErrEpoch, unless the state machine panics.
func (n *Node) storeSealedState(a *applier.Applier) error {
	link := n.recovery.Followed()
	if link == nil || n.lacksState() {
		return ErrEpoch
	}
	if err := a.Guard(a.Collect); err != nil {
		return err
	}

	p, base := n.nextEpochStart(a)
	if p.Digest() != link.State() {
		return ErrEpoch
	}

	n.checkpointer.returnUnwritten(a.Changes())
	if err := n.beginEpoch(a, p, base); !errors.Is(err, ErrEpoch) {
		n.cfg.Logger.Warn("cannot store the first state of the next epoch; rebuilding it from the log", zap.Error(err))
	}
	return ErrEpoch
}

// beginEpoch stores the first state of the next epoch, and returns ErrEpoch if that succeeds.
func (n *Node) beginEpoch(a *applier.Applier, p *checkpoint.Position, base *driver.Snapshot) error {
	if err := n.levels.require(p.Level); err != nil {
		return err
	}
	if err := n.writeEpochStart(a, p, base); err != nil {
		return err
	}

	n.cfg.Logger.Info("epoch begun",
		zap.Uint64("epoch", p.Epoch), zap.Uint64("round", p.Round), zap.Uint64("index", p.Chain.Index))
	return ErrEpoch
}

// writeEpochStart writes the checkpoint with which the next epoch begins.
func (n *Node) writeEpochStart(a *applier.Applier, p *checkpoint.Position, base *driver.Snapshot) error {
	segment, err := n.cfg.Disk.Rotate()
	if err != nil {
		return fmt.Errorf("begin a log: %w", err)
	}
	n.cfg.History.Sync(context.Background())
	m := p.Meta(nil)
	err = n.cfg.Disk.Commit(store.Checkpoint{
		Segment: segment, Base: base.Append(nil), Meta: m.Append(nil), Changes: a.Changes(), Begins: true,
		Untrimmed: n.Restored(), // clients are waiting, so the next Node or the next start removes the old log
	})
	if err != nil {
		return fmt.Errorf("write the initial state of the epoch: %w", err)
	}
	n.saved.Store(a.Machine().CountedBytes())
	return nil
}

// writeNotes stores the epoch notes on disk. It first calls SetEpoch, which keeps releases that
// do not support epochs from opening the data directory: they would make events in an epoch that
// has ended.
func (n *Node) writeNotes(notes *epoch.Notes) error {
	if err := n.cfg.Disk.SetEpoch(notes.Sealed || notes.Number() > 0); err != nil {
		return err
	}
	return n.cfg.Disk.SetNotes(notes.Append(nil))
}

// recoveryNode adapts a Node to the interface recovery.Node.
type recoveryNode struct{ *Node }

func (n *Node) newRecovery() *recovery.Coordinator {
	// Its reports would be those of a member without data.
	self := n.cfg.Self
	if n.unusable() {
		self = -1
	}

	return recovery.New(recovery.Config{
		Node:            recoveryNode{n},
		Self:            self,
		List:            n.list,
		Founders:        n.founders,
		Key:             n.cfg.Key,
		First:           n.cfg.Domain,
		Epoch:           n.epoch,
		Domain:          n.domain,
		Notes:           n.notes,
		Empty:           n.recovered.Empty,
		LacksState:      n.lacksState(),
		Past:            n.lostDataPath(),
		HowToStartEmpty: n.cfg.HowToStartEmpty,
		NewClusterRound: n.newClusterRound(),
		CheckpointRound: n.checkpointRound(),
		Now:             n.cfg.Now,
		Logger:          n.cfg.Logger,
	})
}

// checkpointRound returns the round of the checkpoint from which the node starts, or 0.
func (n *Node) checkpointRound() uint64 {
	m, err := checkpoint.DecodeMeta(n.recovered.Meta)
	if err != nil { // there is none, or Node.restore reports the error
		return 0
	}
	return m.Round
}

// maxEmptySnapshot bounds the encoded size of a consensus snapshot without events, in bytes.
const maxEmptySnapshot = 4 << 10

// newClusterRound returns the round of the last checkpoint if the command "foxmq restore
// --new-cluster" wrote it, and 0 otherwise. In the first epoch, such a checkpoint is the only kind
// whose consensus snapshot has no events.
func (n *Node) newClusterRound() uint64 {
	if n.epoch > 0 || len(n.recovered.Base) > maxEmptySnapshot {
		return 0
	}
	base, err := driver.DecodeSnapshot(n.recovered.Base, n.domain)
	if err != nil || len(base.Events) > 0 {
		return 0
	}
	return base.Round
}

func (n recoveryNode) DriverStatus() *driver.Status        { return n.driverStatus.Load() }
func (n recoveryNode) WriteNotes(notes *epoch.Notes) error { return n.writeNotes(notes) }
func (n recoveryNode) ReceiveTransitions(peer int, transitions []epoch.Link) {
	n.transitions.receive(peer, transitions)
}
func (n recoveryNode) Wake()          { n.wake() }
func (n recoveryNode) Fail(err error) { n.fail(err) }

func (n recoveryNode) NextEpochStart(ctx context.Context) (round uint64, state [sha256.Size]byte, ok bool) {
	n.calls.Do(ctx, n.done, func(a *applier.Applier) {
		if n.backlog.Bytes() == 0 { // with a backlog, the applier may be in the middle of a round
			p, _ := n.nextEpochStart(a)
			round, _ = a.Round()
			state = p.Digest()
			ok = true // only now, since hashing may panic
		}
	})
	return round, state, ok
}

func (n recoveryNode) ExchangeReports(
	ctx context.Context, peer int, report []byte, limit int64,
) (answer []byte, old bool, err error) {
	request := append([]byte{transfer.AskReport}, report...)
	answer, err = n.transitions.throttle.Short(ctx, n.transport, peer, request, limit)
	return answer, transfer.Refused(err, codec.ErrMalformed), err
}

// Found lets the node start the cluster without the members that it waits for, and returns those
// members. See recovery.Coordinator.Found.
func (n *Node) Found() (without []int, err error) { return n.recovery.Found() }

// foundingPatience is how long a node waits before it logs which members are missing. The nodes of
// a new cluster seldom start together.
const foundingPatience = int64(5 * time.Second)

// foundingLog logs, once, which members must still connect before this node can start a
// new cluster.
type foundingLog struct {
	due  int64 // when to log; 0: the node does not wait
	done bool
}

// logIfDue logs the absent members once foundingPatience has passed.
func (f *foundingLog) logIfDue(absent []int, now int64, log *zap.Logger) {
	switch {
	case len(absent) == 0 || f.done:
		f.due = 0
	case f.due == 0:
		f.due = now + foundingPatience
	case now >= f.due:
		f.due, f.done = 0, true
		log.Warn("waiting for all members to found the cluster", zap.Ints("missing_members", absent),
			zap.String("hint", strings.TrimPrefix(recovery.HowToFound, "; ")))
	}
}
