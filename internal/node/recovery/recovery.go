// Package recovery brings the members of a cluster to one state when too many of them have
// forgotten events that they signed. They exchange recovery reports, agree on a state by sealing
// (signing) it, and begin the next epoch (a new hashgraph) with it. A transition is the signed
// proof of how one epoch ended and the next began.
//
// Package epoch has the rules. This package exchanges the reports with the peers, signs them, and
// records the node's seal and transitions on disk. It also handles the operator's command to go on
// without missing members, and explains what the node waits for.
package recovery

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Errors that stop the node.
var (
	// ErrEpoch: the members have begun another epoch. The node must start again, in the new epoch.
	ErrEpoch = errors.New("the cluster has begun another epoch")
	// ErrHistories: the others started again without data. An operator must decide which data
	// to keep.
	ErrHistories = errors.New("the other members started again without data, but this node has data from before")
)

const (
	// reportEvery is the pause between two reports to the peers during recovery. checkEvery is the
	// pause between two checks whether recovery is needed.
	reportEvery, checkEvery = 400 * time.Millisecond, time.Second
	// answerWithin is how long a peer may take to answer a report.
	answerWithin = 2 * time.Second
)

// Node is the interface through which a Coordinator uses its node.
type Node interface {
	// DriverStatus returns the driver's latest status, nil before the first one.
	DriverStatus() *driver.Status
	// NextEpochStart returns the last round that was applied, and the digest of the state with
	// which an epoch would begin after it. ok is false while rounds are being applied.
	NextEpochStart(ctx context.Context) (round uint64, state [sha256.Size]byte, ok bool)
	// Level returns the state machine's level.
	Level() uint64
	// WriteNotes stores the epoch notes, and returns when they are durable.
	WriteNotes(notes *epoch.Notes) error
	// ExchangeReports sends a peer this node's report, and returns the answer of at most limit
	// bytes. The result old is true if the peer's program does not support epochs.
	ExchangeReports(ctx context.Context, peer int, report []byte, limit int64) (answer []byte, old bool, err error)
	// ReceiveTransitions is given a peer's transitions from the current epoch on, if they include a
	// change of members. It must not call the Coordinator.
	ReceiveTransitions(peer int, transitions []epoch.Link)
	// Wake makes the node's loop consult the Coordinator again.
	Wake()
	// Fail ends the node with an error.
	Fail(err error)
}

// Config describes a node and its situation at the start.
type Config struct {
	Node       Node
	Self       int // this node's position in List; negative: it takes no part, and only learns of new epochs
	List       *membership.List
	Founders   []*ecdsa.PublicKey
	Key        *ecdsa.PrivateKey
	First      event.Domain // the domain (the hash that binds signatures to an epoch) of the first epoch
	Epoch      uint64       // the current epoch
	Domain     event.Domain // the domain of the current epoch
	Notes      epoch.Notes  // the epoch notes that are on the disk
	Empty      bool         // the disk has no data
	LacksState bool         // the node lacks the state with which the current epoch began

	// The round of the state on disk if it was restored from another cluster's backup; otherwise 0.
	NewClusterRound uint64
	CheckpointRound uint64 // the round of the checkpoint on disk; 0: there is none

	// HowToStartEmpty returns the advice for members that have all lost their data. If it is nil or
	// returns "", the advice is a plain foxmq found.
	HowToStartEmpty func() string

	Past   string // where the node's data was before; "": it never had any
	Now    func() int64
	Logger *zap.Logger
}

// Coordinator runs a node's part of recovery.
//
// Concurrency: safe for use by many goroutines.
type Coordinator struct {
	cfg             Config
	members         event.Members
	quietUntil      int64       // see answerPatience; 0 for a node that never had data
	news            pace.Signal // raised to make Run check at once
	waits           atomic.Bool // the node must make no events until the members have agreed on a state
	mayBegin        atomic.Bool // the node may make events although it has forgotten earlier ones
	mayFound        atomic.Bool // the node may make events although no member has made any
	peerLostData    atomic.Bool // see PeerLostData
	sealing         atomic.Bool // the node has sealed a state, or is about to
	needsCheckpoint atomic.Bool // only a checkpoint can bring the node to its peers' state
	believesOld     atomic.Bool // the last report assumed that a peer's program does not support epochs
	founded         atomic.Bool // the operator has asked to start the new cluster without the missing members

	mu    lock            // also held while the log is synced and the notes are written
	rules *epoch.Recovery // guarded by mu
	notes epoch.Notes     // the epoch notes that are on the disk; guarded by mu

	// The node has followed a transition to the next epoch or given up its log, and makes no more
	// reports; guarded by mu.
	left bool

	followed *epoch.Link // see Followed; guarded by mu

	ended  bool                 // the node may vote for a change of members, so it must not seal a state; guarded by mu
	report event.RecoveryReport // this node's signed report; guarded by mu

	// By slot: this node's seal (report.Next) in the last report that the peer answered; guarded
	// by mu.
	acknowledged []event.Domain

	shown           []event.Domain // by slot: the next epoch, as the peer last named it in a link; guarded by mu
	checkpointRound uint64         // the disk may lack the states before this round; guarded by mu

	lastLogged  string  // the reason that was last logged; guarded by mu
	behindSince []int64 // by slot: since when the peer has been ahead while no event arrived, or 0; guarded by mu
}

// New returns a Coordinator. Run starts it.
func New(cfg Config) *Coordinator {
	c := &Coordinator{
		cfg:          cfg,
		members:      cfg.List.Size(),
		notes:        cfg.Notes,
		news:         pace.NewSignal(),
		mu:           newLock(),
		acknowledged: make([]event.Domain, cfg.List.Size()),

		shown:           make([]event.Domain, cfg.List.Size()),
		behindSince:     make([]int64, cfg.List.Size()),
		checkpointRound: cfg.CheckpointRound,
	}
	var random [16]byte
	rand.Read(random[:]) // never fails
	c.rules = epoch.New(cfg.Self, len(cfg.List.Members), cfg.Domain, cfg.Notes.Sealed, random)
	c.waits.Store(cfg.Notes.Sealed)
	if cfg.Past != "" {
		c.quietUntil = cfg.Now() + answerPatience
	}
	return c
}

// Waits reports whether the node must make no events until the members have agreed on a state.
func (c *Coordinator) Waits() bool { return c.waits.Load() }

// MayFound reports whether all connected members have reported, and none keeps this node from founding
// a cluster.
func (c *Coordinator) MayFound() bool { return c.mayFound.Load() }

// PeerLostData reports whether a member has said that it had data once, while this node had none.
func (c *Coordinator) PeerLostData() bool { return c.peerLostData.Load() }

// Sealing reports whether the node has sealed a state or is about to. All events that lead to that
// state must then be durable.
func (c *Coordinator) Sealing() bool { return c.sealing.Load() }

// NeedsCheckpoint reports whether the node can reach its peers' state only by fetching
// a checkpoint. That rests on one peer's word, so it ends when the node decides a round.
func (c *Coordinator) NeedsCheckpoint() bool {
	return c.needsCheckpoint.Load() && c.cfg.Node.DriverStatus().Pending <= 1
}

// Run exchanges recovery reports with the peers whenever this node or one of them needs recovery,
// until ctx is done.
func (c *Coordinator) Run(ctx context.Context) error {
	for pause := time.Duration(0); c.news.Wait(ctx, pause); {
		pause = pace.Next(checkEvery)
		s, concerned, err := c.updateReport(ctx)
		if err != nil {
			c.cfg.Logger.Warn("cannot write epoch state to disk; retrying", zap.Error(err))
		} else if concerned {
			pause = reportEvery
			c.askAll(ctx, &s)
			c.endEpochIfSealed()
		}
	}
	return nil
}

// Wake makes Run check at once.
func (c *Coordinator) Wake() { c.news.Raise() }

// updateReport updates this node's recovery report and returns it, signed. The result concerned is
// true if any member may need recovery, a connected one has not reported yet, or the cluster is not
// founded. If the report says that the node has lost events or sealed a state, that is written to disk
// first.
func (c *Coordinator) updateReport(ctx context.Context) (s event.RecoveryReport, concerned bool, err error) {
	me := c.self(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left {
		return c.report, false, nil
	}
	now := c.cfg.Now()
	if c.ended {
		me.State = [sha256.Size]byte{}
	}
	if !c.mayMeetOld() {
		c.rules.UnmarkOld()
	}
	s = c.rules.Report(me, now)
	if c.sealing.Swap(c.rules.Sealing()) != c.rules.Sealing() {
		c.cfg.Node.Wake()
	}
	if err := c.storeFlags(s.Forgotten && !me.Founding, c.notes.Sealed || s.Sealed()); err != nil {
		return s, true, err
	}
	if err := c.sign(&s); err != nil {
		return s, true, err
	}
	c.report = s
	if me.Founding && c.rules.AnyForgotten(now) {
		c.peerLostData.Store(true)
	}
	begins, founds := s.Forgotten && c.rules.MayBegin(now), me.Founding && c.rules.MayFound(now)
	changed := c.waits.Swap(s.Waits) != s.Waits
	changed = c.mayBegin.Swap(begins) != begins || changed
	changed = c.believesOld.Swap(c.rules.AnyOld()) != c.rules.AnyOld() || changed
	if c.mayFound.Swap(founds) != founds || changed {
		c.cfg.Node.Wake()
	}
	c.logReason()

	// MayFound needs valid reports for as long as the founders wait for each other.
	return s, me.Founding || c.rules.Concerned(now), nil
}

// sign signs a report. An unchanged one keeps its signature, or an idle node would make one at each
// check. The caller holds mu.
func (c *Coordinator) sign(s *event.RecoveryReport) error {
	s.Signature = c.report.Signature
	if s.Signature != (event.Signature{}) && bytes.Equal(s.Append(nil), c.report.Append(nil)) {
		return nil
	}
	return s.Sign(c.cfg.Key, c.cfg.Domain)
}

// self describes this node's state for package epoch. The state with which an epoch would begin is
// only computed while the node waits for recovery.
func (c *Coordinator) self(ctx context.Context) (me epoch.Self) {
	c.mu.Lock()
	waits, forgotten := c.report.Waits, c.notes.Forgotten
	c.mu.Unlock()
	p := c.cfg.Node.DriverStatus()
	if p == nil {
		lost := c.cfg.Past != ""
		return epoch.Self{Forgotten: forgotten || lost, Unsettled: true, Founding: lost}
	}
	me = epoch.Self{
		Forgotten: p.Memory == driver.Forgotten || c.cfg.LacksState && c.cfg.List.Number == 1 && c.cfg.Epoch > 0 ||
			forgotten && p.Memory == driver.Unsettled,
		Unsettled: p.Memory == driver.Unsettled,
		Founding:  c.hasNothing(p),
		Restored:  c.JustRestored(),
		Round:     p.Pending - 1,
	}
	if !waits || c.cfg.LacksState {
		return me
	}
	if round, state, ok := c.cfg.Node.NextEpochStart(ctx); ok {
		me.Round, me.State = round, state
	}
	return me
}

// hasNothing reports whether the node has no data, and knows of no member that has.
func (c *Coordinator) hasNothing(p *driver.Status) bool { return p.Founding && !c.cfg.LacksState }

// endEpochIfSealed ends the epoch once all members have sealed this node's state, and a correct
// member has received this node's seal. Without the second condition this node could be the only
// one to know of the new epoch. If it then went down, the others would begin a different one.
func (c *Coordinator) endEpochIfSealed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.rules.Link(&c.report)
	answered := container.Count(c.acknowledged, func(next event.Domain) bool { return next == c.report.Next })
	if l == nil || answered < min(c.members.Faulty()+1, len(c.acknowledged)-1) {
		return
	}
	if err := c.leave([]epoch.Link{*l}); err != nil {
		c.cfg.Logger.Warn("cannot write end of epoch to disk; retrying", zap.Error(err))
	}
}

// leave stores the transitions to a later epoch, and stops the node. Once it has succeeded, further
// calls do nothing. The caller holds mu.
func (c *Coordinator) leave(transitions []epoch.Link) error {
	if c.left {
		return nil
	}
	next, err := c.notes.Follow(transitions, c.cfg.Founders, c.cfg.First)
	if err != nil {
		return err
	}
	next.Behind = epoch.Changes(transitions) || c.cfg.LacksState && c.notes.Behind
	if transitions[0].Round() == 0 { // the others have started over without data
		if c.mayHaveData() {
			c.cfg.Node.Fail(ErrHistories)
			return nil
		}
		next.BeganEmpty = c.notes.Sealed && !next.Behind
	}
	if c.comesTooLate(transitions) {
		return errLateLink
	}

	if err := c.cfg.Node.WriteNotes(&next); err != nil {
		return err
	}
	c.left = true
	if len(transitions) == 1 && !next.Behind {
		c.followed = &transitions[0]
	}
	c.cfg.Node.Fail(ErrEpoch)
	return nil
}

// mayHaveData reports whether the node may have ordered something. Events alone do not count: a power
// loss before the first round leaves some, and the members then seal the empty state by themselves.
func (c *Coordinator) mayHaveData() bool {
	p := c.cfg.Node.DriverStatus()
	if c.cfg.Empty && (p == nil || p.Founding) {
		return false
	}
	return p == nil || p.Pending > 1 || c.cfg.LacksState
}

// Followed returns the stored link of the recovery that has stopped the node. It is nil if there is
// none, or if the next epoch is over too.
func (c *Coordinator) Followed() *epoch.Link {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.followed
}

// Leave stores the transitions to a later epoch, and stops the node. After its restart the node
// finds that epoch's state on its disk, or fetches it. A link that comes too late is left to Run,
// which asks the members whether they have followed it.
func (c *Coordinator) Leave(transitions []epoch.Link) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if err := c.leave(transitions); !errors.Is(err, errLateLink) {
		return err
	}
	return nil
}

// End reports whether the node may vote for a change of members. If so, it keeps the node from
// sealing a state: an epoch must not end by both a change and a recovery.
func (c *Coordinator) End() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = !c.notes.Sealed && !c.report.Sealed()
	return c.ended
}

// Switch stores the transition of a change of members, and returns the next epoch's notes. The node
// must have that epoch's first state.
func (c *Coordinator) Switch(l epoch.Link) (epoch.Notes, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left {
		return epoch.Notes{}, ErrEpoch
	}
	next, err := c.notes.Follow([]epoch.Link{l}, c.cfg.Founders, c.cfg.First)
	if err == nil {
		err = c.cfg.Node.WriteNotes(&next)
	}
	c.left = err == nil
	return next, err
}

// Forbids reports whether recovery forbids the node to make events.
func (c *Coordinator) Forbids(p *driver.Status) bool {
	if p.Memory == driver.Forgotten && c.believesOld.Load() && !c.mayMeetOld() {
		return true // until the next report
	}
	return c.waits.Load() || p.Memory == driver.Forgotten && !c.mayBegin.Load() || p.Founding && !c.mayFound.Load()
}

// Forgot records that peers have returned events which this node made and had forgotten. That must
// be on disk before the events are; otherwise, after a restart, the node would seem never to have
// lost them.
func (c *Coordinator) Forgot() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.storeFlags(true, c.notes.Sealed)
}

// GiveUpLog is Forgot for a node that stops, and is about to drop events that it has made. No later
// report undoes it.
func (c *Coordinator) GiveUpLog() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	err := c.storeFlags(true, c.notes.Sealed)
	c.left = true
	return err
}

// storeFlags stores the two flags that the node needs after a restart, if they have changed. The
// caller holds mu.
func (c *Coordinator) storeFlags(forgotten, sealed bool) error {
	if c.left || c.notes.Forgotten == forgotten && c.notes.Sealed == sealed {
		return nil
	}
	next := epoch.Notes{Links: c.notes.Links, Forgotten: forgotten, Sealed: sealed, Behind: c.notes.Behind}
	err := c.cfg.Node.WriteNotes(&next)
	if err == nil {
		c.notes = next
	}
	return err
}

// eventPatience is how long, in ns, a node that has no events waits for some while a peer is ahead.
// Then it fetches a checkpoint.
const eventPatience = int64(3 * time.Second)

// checkNeedsCheckpoint finds out whether this node, which has no data, can reach a peer's state
// only by fetching a checkpoint. That is the case if the others were restored from another
// cluster's backup: they begin with a state but without any event. The caller holds mu.
func (c *Coordinator) checkNeedsCheckpoint(peer *event.RecoveryReport, now int64) {
	p := c.cfg.Node.DriverStatus()
	since := &c.behindSince[peer.Creator]
	switch {
	case peer.Round == 0 || p == nil || p.Pending > 1 || p.Waiting+p.Missing > 0:
		*since = 0
	case *since == 0:
		*since = now
	case now > *since+eventPatience && !c.needsCheckpoint.Swap(true):
		c.cfg.Node.Wake()
	}
}

// Connected records that a peer has connected.
func (c *Coordinator) Connected(peer int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rules.Connected(peer, c.cfg.Now())
	c.mayFound.Store(false)
	c.Wake()
}

// Disconnected records that a peer has disconnected.
func (c *Coordinator) Disconnected(peer int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rules.Disconnected(peer)
}
