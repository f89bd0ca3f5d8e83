// Package recovery brings the members of a cluster to one state when too many of them have forgotten events that they signed. They
// exchange recovery reports, agree on a state by sealing (signing) it, and begin the next epoch with it.
//
// Package epoch has the rules. This package talks to the peers, signs, and stores on disk what the node has committed to. It also
// handles the operator's command to go on without missing members, and explains what the node waits for.
package recovery

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Errors that stop the node.
var (
	// ErrEpoch: the members have begun another epoch. The node must start again, in the new epoch.
	ErrEpoch = errors.New("the cluster has begun another epoch")
	// ErrHistories: the others started again without data. An operator must decide which data to keep.
	ErrHistories = errors.New("the other members started again without data, but this node has data from before")
)

const (
	// reportEvery is the pause between two reports to the peers during recovery. checkEvery is the pause between two checks whether
	// recovery is needed.
	reportEvery, checkEvery = 400 * time.Millisecond, time.Second
	// answerWithin is how long a peer may take to answer a report.
	answerWithin = 2 * time.Second
)

// Node is what a Coordinator needs from its node.
type Node interface {
	// DriverStatus returns the driver's latest status, nil before the first one.
	DriverStatus() *driver.Status
	// NextEpochStart returns the last round that was applied, and the digest of the state with which an epoch would begin after it.
	// ok is false while rounds are being applied.
	NextEpochStart(ctx context.Context) (round uint64, state [sha256.Size]byte, ok bool)
	// Level returns the state machine's level.
	Level() uint64
	// WriteNotes stores the epoch notes, and returns when they are durable.
	WriteNotes(notes *epoch.Notes) error
	// ExchangeReports sends a peer this node's report, and returns the answer of at most limit bytes. old is true if the peer's
	// program does not support epochs.
	ExchangeReports(ctx context.Context, peer int, report []byte, limit int64) (answer []byte, old bool, err error)
	// ReceiveLinks receives links, beginning at the current epoch, that include a change of members. It must not call the Coordinator.
	ReceiveLinks(peer int, links []epoch.Link)
	// Wake makes the node's loop consult the Coordinator again.
	Wake()
	// Fail ends the node with an error.
	Fail(err error)
}

// Config describes a node and its situation at the start.
type Config struct {
	Node            Node
	Self            int // slot in List; negative: the node is not a member, and only follows links
	List            *membership.List
	Founders        []*ecdsa.PublicKey
	Key             *ecdsa.PrivateKey
	First           event.Domain // the domain of the first epoch
	Epoch           uint64       // the current epoch
	Domain          event.Domain // the domain of the current epoch
	Notes           epoch.Notes  // as they are on the disk
	Durable         bool         // there is a disk
	Empty           bool         // the disk has no data
	LacksState      bool         // the node lacks the state with which the current epoch began
	NewClusterRound uint64       // the round of the state on disk if it was restored from another cluster's backup; otherwise 0
	Past            string       // where the node's data was before; "": it never had any
	Now             func() int64
	Logger          *zap.Logger
}

// Coordinator runs a node's part of recovery.
//
// Concurrency: safe for use by many goroutines.
type Coordinator struct {
	cfg             Config
	members         event.Members
	news            pace.Signal // raised to make Run check at once
	waits           atomic.Bool // the node makes no events
	mayBegin        atomic.Bool // the node may make events although it has forgotten earlier ones
	mayFound        atomic.Bool // the node may make events although no member has made any
	sealing         atomic.Bool // see Sealing
	needsCheckpoint atomic.Bool // see NeedsCheckpoint
	founded         atomic.Bool // see Founded

	mu           sync.Mutex
	rules        *epoch.Assembly // guarded by mu
	notes        epoch.Notes     // as they are on the disk; guarded by mu
	left         bool            // the node has followed a link to the next epoch, and sends no more reports; guarded by mu
	ended        bool            // see End; guarded by mu
	report       event.Stand     // this node's signed report; guarded by mu
	acknowledged []event.Domain  // by slot: the Next field of this node's last report that the peer has answered; guarded by mu
	lastLogged   string          // the reason that was last logged; guarded by mu
	behindSince  int64           // since when a peer has been ahead without any event arriving; 0: none is; guarded by mu
}

// New returns a Coordinator. Run starts it.
func New(cfg Config) *Coordinator {
	a := &Coordinator{
		cfg: cfg, members: cfg.List.Size(), notes: cfg.Notes, news: pace.NewSignal(), acknowledged: make([]event.Domain, cfg.List.Size()),
	}
	var random [16]byte
	rand.Read(random[:]) // never fails
	a.rules = epoch.New(cfg.Self, len(cfg.List.Members), cfg.Domain, cfg.Notes.Sealed, random)
	a.waits.Store(cfg.Notes.Sealed)
	return a
}

// Waits reports whether the node makes no events until the members have agreed.
func (a *Coordinator) Waits() bool { return a.waits.Load() }

// Sealing reports whether the node has sealed a state or is about to. Everything that leads to that state must then be durable.
func (a *Coordinator) Sealing() bool { return a.sealing.Load() }

// NeedsCheckpoint reports whether the node can reach its peers' state only by fetching a checkpoint.
func (a *Coordinator) NeedsCheckpoint() bool { return a.needsCheckpoint.Load() }

// Run exchanges recovery reports with the peers whenever this node or one of them needs recovery, until ctx is done.
func (a *Coordinator) Run(ctx context.Context) error {
	if !a.cfg.Durable {
		return nil
	}
	for pause := time.Duration(0); a.news.Wait(ctx, pause); {
		pause = checkEvery
		s, concerned, err := a.updateReport(ctx)
		if err != nil {
			a.cfg.Logger.Warn("cannot write epoch state to disk; retrying", zap.Error(err))
		} else if concerned {
			pause = reportEvery
			a.askAll(ctx, &s)
			a.endEpochIfSealed()
		}
	}
	return nil
}

// Wake makes Run check at once.
func (a *Coordinator) Wake() { a.news.Raise() }

// updateReport updates this node's recovery report and returns it, signed. concerned is true if any member needs recovery. Whatever
// the report commits the node to is written to disk first.
func (a *Coordinator) updateReport(ctx context.Context) (s event.Stand, concerned bool, err error) {
	me := a.self(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left {
		return a.report, false, nil
	}
	now := a.cfg.Now()
	if a.ended {
		me.State = [sha256.Size]byte{}
	}
	s = a.rules.Stand(me, now)
	if a.sealing.Swap(a.rules.Settled()) != a.rules.Settled() {
		a.cfg.Node.Wake()
	}
	if err := a.storeFlags(s.Forgotten && !me.Founding, a.notes.Sealed || s.Sealed()); err != nil {
		return s, true, err
	}
	if err := s.Sign(a.cfg.Key, a.cfg.Domain); err != nil {
		return s, true, err
	}
	a.report = s
	begins, founds := s.Forgotten && a.rules.MayBegin(now), me.Founding && a.rules.MayFound(now)
	changed := a.waits.Swap(s.Waits) != s.Waits
	changed = a.mayBegin.Swap(begins) != begins || changed
	if a.mayFound.Swap(founds) != founds || changed {
		a.cfg.Node.Wake()
	}
	a.logReason()
	return s, a.rules.Concerned(now), nil
}

// self describes this node's state for the rules. The state with which an epoch would begin is only computed while the node waits
// for recovery.
func (a *Coordinator) self(ctx context.Context) (me epoch.Self) {
	a.mu.Lock()
	waits, forgotten := a.report.Waits, a.notes.Forgotten
	a.mu.Unlock()
	p := a.cfg.Node.DriverStatus()
	if p == nil {
		lost := a.cfg.Past != ""
		return epoch.Self{Forgotten: forgotten || lost, Unsettled: true, Founding: lost}
	}
	me = epoch.Self{
		Forgotten: p.Memory == driver.Forgotten || a.cfg.LacksState && a.cfg.List.Number == 1 && a.cfg.Epoch > 0 || forgotten && p.Memory == driver.Unsettled,
		Unsettled: p.Memory == driver.Unsettled, Founding: a.hasNothing(p), Resettled: a.JustRestored(), Round: p.Pending - 1,
	}
	if !waits || a.cfg.LacksState {
		return me
	}
	if round, state, ok := a.cfg.Node.NextEpochStart(ctx); ok {
		me.Round, me.State = round, state
	}
	return me
}

// hasNothing reports whether the node has no data, and knows of no member that has.
func (a *Coordinator) hasNothing(p *driver.Status) bool { return p.Founding && !a.cfg.LacksState }

// endEpochIfSealed ends the epoch once all members have sealed this node's state, and a correct member has received this node's seal.
// Without the second condition this node could be the only one to know of the new epoch. If it then went down, the others would
// begin a different one.
func (a *Coordinator) endEpochIfSealed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	l, heard := a.rules.Link(&a.report), 0
	for _, next := range a.acknowledged {
		if next == a.report.Next {
			heard++
		}
	}
	if l == nil || heard < min(a.members.Faulty()+1, len(a.acknowledged)-1) {
		return
	}
	if err := a.leave([]epoch.Link{*l}); err != nil {
		a.cfg.Logger.Warn("cannot write end of epoch to disk; retrying", zap.Error(err))
	}
}

// leave stores the links to a later epoch, and stops the node. Only the first links that it stores count. The caller holds mu.
func (a *Coordinator) leave(links []epoch.Link) error {
	if a.left {
		return nil
	}
	next, err := a.notes.Follow(links, a.cfg.Founders, a.cfg.First)
	if err != nil {
		return err
	}
	next.Behind = epoch.Changes(links) || a.cfg.LacksState && a.notes.Behind
	if links[0].Round() == 0 { // the others have started over without data
		if p := a.cfg.Node.DriverStatus(); !a.cfg.Empty || p != nil && !p.Founding {
			a.cfg.Node.Fail(ErrHistories)
			return nil
		}
		next.Anew = a.notes.Sealed && !next.Behind
	}
	if err := a.cfg.Node.WriteNotes(&next); err != nil {
		return err
	}
	a.left = true
	a.cfg.Node.Fail(ErrEpoch)
	return nil
}

// Leave stores the links to a later epoch, and stops the node. After its restart the node finds that epoch's state on its disk, or
// fetches it.
func (a *Coordinator) Leave(links []epoch.Link) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.leave(links)
}

// End reports whether the node may vote for a change of members. If so, it keeps the node from sealing a state: an epoch must not
// end by both a change and a recovery.
func (a *Coordinator) End() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = !a.notes.Sealed && !a.report.Sealed()
	return a.ended
}

// Switch stores the link of a change of members whose state the node has, and returns the notes of the next epoch.
func (a *Coordinator) Switch(l epoch.Link) (epoch.Notes, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left {
		return epoch.Notes{}, ErrEpoch
	}
	next, err := a.notes.Follow([]epoch.Link{l}, a.cfg.Founders, a.cfg.First)
	if err == nil {
		err = a.cfg.Node.WriteNotes(&next)
	}
	a.left = err == nil
	return next, err
}

// Forbids reports whether the node may make no events.
func (a *Coordinator) Forbids(p *driver.Status) bool {
	return a.waits.Load() || p.Memory == driver.Forgotten && !a.mayBegin.Load() || p.Founding && !a.mayFound.Load()
}

// Forgot records that peers have returned events which this node made and had forgotten. That must be on disk before the events are;
// otherwise, after a restart, the node would seem never to have lost them.
func (a *Coordinator) Forgot() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.storeFlags(true, a.notes.Sealed)
}

// storeFlags stores the two flags that the node needs after a restart, if they have changed. The caller holds mu.
func (a *Coordinator) storeFlags(forgotten, sealed bool) error {
	if a.left || a.notes.Forgotten == forgotten && a.notes.Sealed == sealed {
		return nil
	}
	next := epoch.Notes{Links: a.notes.Links, Forgotten: forgotten, Sealed: sealed, Behind: a.notes.Behind}
	err := a.cfg.Node.WriteNotes(&next)
	if err == nil {
		a.notes = next
	}
	return err
}

// eventPatience is how long a node without events waits for one, while a peer is ahead, before it fetches a checkpoint, in ns.
const eventPatience = int64(3 * time.Second)

// checkNeedsCheckpoint finds out whether this node, which has no data, can reach a peer's state only by fetching a checkpoint. That
// is the case if the others were restored from another cluster's backup: they begin with a state but without any event. The caller
// holds mu.
func (a *Coordinator) checkNeedsCheckpoint(peer *event.Stand, now int64) {
	p := a.cfg.Node.DriverStatus()
	switch {
	case peer.Round == 0 || p == nil || p.Pending > 1 || p.Waiting+p.Missing > 0:
		a.behindSince = 0
	case a.behindSince == 0:
		a.behindSince = now
	case now > a.behindSince+eventPatience && !a.needsCheckpoint.Swap(true):
		a.cfg.Node.Wake()
	}
}

// Connected records that a peer has connected.
func (a *Coordinator) Connected(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rules.Came(peer, a.cfg.Now())
	a.mayFound.Store(false)
	a.Wake()
}

// Disconnected records that a peer has disconnected.
func (a *Coordinator) Disconnected(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rules.Left(peer)
}
