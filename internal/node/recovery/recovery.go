// Package recovery brings the members of a cluster to one state when too many of them have forgotten events that they signed. They
// tell each other how they stand, agree on a state, and begin the next epoch with it. Package epoch has the rules; this package talks
// to the peers, signs, and writes down what binds the node. It also takes the operator's command to go on without members that do not
// come, and says in words what the node waits for.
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
)

// Errors with which the node ends.
var (
	// ErrEpoch: the members have begun another epoch. The node must start again, in the new epoch.
	ErrEpoch = errors.New("the cluster has begun another epoch")
	// ErrHistories: the others started again without data. An operator must decide which data to keep.
	ErrHistories = errors.New("the other members started again without data, but this node has data from before")
)

const (
	// standEvery is the pause between two reports to the peers while a member does not know whether it may make events, and lookEvery
	// the pause between two looks whether that is so.
	standEvery, lookEvery = 400 * time.Millisecond, time.Second
	// standWithin is how long a peer may take to answer a report.
	standWithin = 2 * time.Second
)

// Node is what an Assembly needs of its node.
type Node interface {
	// Picture returns the driver's latest status, nil before the first one.
	Picture() *driver.Status
	// Beginning returns the last round that was applied and the digest of the state with which an epoch would begin after it. It is
	// false while rounds are being applied.
	Beginning(ctx context.Context) (round uint64, state [sha256.Size]byte, ok bool)
	// Level returns the machine's level.
	Level() uint64
	// Note returns when the notes are on the disk.
	Note(notes *epoch.Notes) error
	// AskStand sends a peer this node's report and returns the answer of at most limit bytes. Old is set if the peer's program knows no
	// epochs.
	AskStand(ctx context.Context, peer int, report []byte, limit int64) (answer []byte, old bool, err error)
	// Learn takes links from the present epoch on by which the members have changed. It must not call the Assembly.
	Learn(peer int, links []epoch.Link)
	// Wake has the loop look at the Assembly again.
	Wake()
	// Fail ends the node with an error.
	Fail(err error)
}

// Config describes a node and its situation at the start.
type Config struct {
	Node     Node
	Self     int // place in List; negative: the node is no member, and only follows links
	List     *membership.List
	Founders []*ecdsa.PublicKey
	Key      *ecdsa.PrivateKey
	First    event.Domain // of the first epoch
	Epoch    uint64       // the present one
	Domain   event.Domain // of the present one
	Notes    epoch.Notes  // as they are on the disk
	Durable  bool         // there is a disk
	Empty    bool         // it has no data
	Bare     bool         // the node has nothing of an epoch that others have begun
	Seeded   uint64       // the round of the state on the disk, if another cluster made that; otherwise 0
	Past     string       // where the node's data was before; "": it never had any
	Now      func() int64
	Logger   *zap.Logger
}

// Assembly is a node's part in this.
//
// Concurrency: safe for use by many goroutines.
type Assembly struct {
	cfg     Config
	members event.Members
	news    chan struct{} // capacity 1: something is to be looked at
	waits   atomic.Bool   // the node makes no events
	begins  atomic.Bool   // it may make some though it has forgotten others
	founds  atomic.Bool   // it may make some though nobody else has
	settled atomic.Bool   // see Settled
	barred  atomic.Bool   // see Barred
	founded atomic.Bool   // see Founded

	mu      sync.Mutex
	rules   *epoch.Assembly // guarded by mu
	notes   epoch.Notes     // as they are on the disk; guarded by mu
	left    bool            // the node has followed a link, and says nothing more in this epoch; guarded by mu
	ended   bool            // see End; guarded by mu
	stand   event.Stand     // this node's, signed; guarded by mu
	heard   []event.Domain  // by member: that of the state that this node had sealed when the peer last heard it; guarded by mu
	told    string          // what was last logged; guarded by mu
	barring int64           // since when no event seems to lead to where a peer stands; 0: one may; guarded by mu
}

// New returns an Assembly. Run starts it.
func New(cfg Config) *Assembly {
	a := &Assembly{
		cfg: cfg, members: cfg.List.Size(), notes: cfg.Notes, news: make(chan struct{}, 1), heard: make([]event.Domain, cfg.List.Size()),
	}
	var random [16]byte
	rand.Read(random[:]) // never fails
	a.rules = epoch.New(cfg.Self, len(cfg.List.Members), cfg.Domain, cfg.Notes.Sealed, random)
	a.waits.Store(cfg.Notes.Sealed)
	return a
}

// Waits reports whether the node makes no events until the members have agreed.
func (a *Assembly) Waits() bool { return a.waits.Load() }

// Settled reports whether the node has sealed a state or is about to. Its disk must lead to that state.
func (a *Assembly) Settled() bool { return a.settled.Load() }

// Barred reports whether the node can get to where its peers stand only by fetching a checkpoint.
func (a *Assembly) Barred() bool { return a.barred.Load() }

// Run has this node and its peers tell each other how they stand, as long as that matters to one of them.
func (a *Assembly) Run(ctx context.Context) error {
	if !a.cfg.Durable {
		return nil
	}
	for pause := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-a.news:
		case <-time.After(pause):
		}
		pause = lookEvery
		s, concerned, err := a.look(ctx)
		if err != nil {
			a.cfg.Logger.Warn("cannot write epoch state to disk; retrying", zap.Error(err))
		} else if concerned {
			pause = standEvery
			a.askAll(ctx, &s)
			a.conclude()
		}
	}
}

// Wake has Run look at once.
func (a *Assembly) Wake() {
	select {
	case a.news <- struct{}{}:
	default:
	}
}

// look updates how this node stands, and returns that, signed, and whether it matters to anybody. What binds the node is on the disk
// before.
func (a *Assembly) look(ctx context.Context) (s event.Stand, concerned bool, err error) {
	me := a.self(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left {
		return a.stand, false, nil
	}
	now := a.cfg.Now()
	if a.ended {
		me.State = [sha256.Size]byte{}
	}
	s = a.rules.Stand(me, now)
	if a.settled.Swap(a.rules.Settled()) != a.rules.Settled() {
		a.cfg.Node.Wake()
	}
	if err := a.note(s.Forgotten && !me.Founding, a.notes.Sealed || s.Sealed()); err != nil {
		return s, true, err
	}
	if err := s.Sign(a.cfg.Key, a.cfg.Domain); err != nil {
		return s, true, err
	}
	a.stand = s
	begins, founds := s.Forgotten && a.rules.MayBegin(now), me.Founding && a.rules.MayFound(now)
	changed := a.waits.Swap(s.Waits) != s.Waits
	changed = a.begins.Swap(begins) != begins || changed
	if a.founds.Swap(founds) != founds || changed {
		a.cfg.Node.Wake()
	}
	a.tell()
	return s, a.rules.Concerned(now), nil
}

// self returns how this node stands. The state with which an epoch would begin matters only while the node waits for that.
func (a *Assembly) self(ctx context.Context) (me epoch.Self) {
	a.mu.Lock()
	waits, forgotten := a.stand.Waits, a.notes.Forgotten
	a.mu.Unlock()
	p := a.cfg.Node.Picture()
	if p == nil {
		lost := a.cfg.Past != ""
		return epoch.Self{Forgotten: forgotten || lost, Unsettled: true, Founding: lost}
	}
	me = epoch.Self{
		Forgotten: p.Memory == driver.Forgotten || a.cfg.Bare && a.cfg.List.Number == 1 && a.cfg.Epoch > 0 || forgotten && p.Memory == driver.Unsettled,
		Unsettled: p.Memory == driver.Unsettled, Founding: a.hasNothing(p), Resettled: a.Resettled(), Round: p.Pending - 1,
	}
	if !waits || a.cfg.Bare {
		return me
	}
	if round, state, ok := a.cfg.Node.Beginning(ctx); ok {
		me.Round, me.State = round, state
	}
	return me
}

// hasNothing reports whether the node has no data, and knows of no member that has.
func (a *Assembly) hasNothing(p *driver.Status) bool { return p.Founding && !a.cfg.Bare }

// conclude ends the epoch if all members have sealed the state that this node has, and a correct one has heard that from it.
// Otherwise, if this node did not come back, the others would go on without it, in another epoch than the one that it alone knew of.
func (a *Assembly) conclude() {
	a.mu.Lock()
	defer a.mu.Unlock()
	l, heard := a.rules.Link(&a.stand), 0
	for _, next := range a.heard {
		if next == a.stand.Next {
			heard++
		}
	}
	if l == nil || heard < min(a.members.Faulty()+1, len(a.heard)-1) {
		return
	}
	if err := a.leave([]epoch.Link{*l}); err != nil {
		a.cfg.Logger.Warn("cannot write end of epoch to disk; retrying", zap.Error(err))
	}
}

// leave notes that the members have gone on by these links, and ends the node. Only the first links that it is shown count. The caller
// holds mu.
func (a *Assembly) leave(links []epoch.Link) error {
	if a.left {
		return nil
	}
	next, err := a.notes.Follow(links, a.cfg.Founders, a.cfg.First)
	if err != nil {
		return err
	}
	next.Behind = epoch.Changes(links) || a.cfg.Bare && a.notes.Behind
	if links[0].Round() == 0 { // the others have begun anew with nothing
		if p := a.cfg.Node.Picture(); !a.cfg.Empty || p != nil && !p.Founding {
			a.cfg.Node.Fail(ErrHistories)
			return nil
		}
		next.Anew = a.notes.Sealed && !next.Behind
	}
	if err := a.cfg.Node.Note(&next); err != nil {
		return err
	}
	a.left = true
	a.cfg.Node.Fail(ErrEpoch)
	return nil
}

// Leave has the node follow links to an epoch whose state it has to find on its disk, or to fetch. It ends the node.
func (a *Assembly) Leave(links []epoch.Link) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.leave(links)
}

// End reports whether the node may vote for a change of members, and then keeps it from sealing a state: an epoch must not end
// in both ways.
func (a *Assembly) End() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ended = !a.notes.Sealed && !a.stand.Sealed()
	return a.ended
}

// Switch notes the link of a change of members whose state the node has, and returns the notes of the next epoch.
func (a *Assembly) Switch(l epoch.Link) (epoch.Notes, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left {
		return epoch.Notes{}, ErrEpoch
	}
	next, err := a.notes.Follow([]epoch.Link{l}, a.cfg.Founders, a.cfg.First)
	if err == nil {
		err = a.cfg.Node.Note(&next)
	}
	a.left = err == nil
	return next, err
}

// Forbids reports whether the node may make no events.
func (a *Assembly) Forbids(p *driver.Status) bool {
	return a.waits.Load() || p.Memory == driver.Forgotten && !a.begins.Load() || p.Founding && !a.founds.Load()
}

// Forgot notes that peers have handed out events which this node made and had forgotten. That must be on the disk before the events are:
// after a start the node would seem to have had them all the time.
func (a *Assembly) Forgot() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.note(true, a.notes.Sealed)
}

// note writes down what a start has to know. The caller holds mu.
func (a *Assembly) note(forgotten, sealed bool) error {
	if a.left || a.notes.Forgotten == forgotten && a.notes.Sealed == sealed {
		return nil
	}
	next := epoch.Notes{Links: a.notes.Links, Forgotten: forgotten, Sealed: sealed, Behind: a.notes.Behind}
	err := a.cfg.Node.Note(&next)
	if err == nil {
		a.notes = next
	}
	return err
}

// barredAfter is how long a node may have heard of no event while a peer stands further, in ns.
const barredAfter = int64(3 * time.Second)

// bar finds out whether this node, which has nothing, can get to where a peer stands only by fetching a checkpoint. This is so if the
// others were restored from the backup of another cluster: they begin with a state and without any event. The caller holds mu.
func (a *Assembly) bar(peer *event.Stand, now int64) {
	p := a.cfg.Node.Picture()
	switch {
	case peer.Round == 0 || p == nil || p.Pending > 1 || p.Waiting+p.Missing > 0:
		a.barring = 0
	case a.barring == 0:
		a.barring = now
	case now > a.barring+barredAfter && !a.barred.Swap(true):
		a.cfg.Node.Wake()
	}
}

// Came notes that a peer is connected.
func (a *Assembly) Came(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rules.Came(peer, a.cfg.Now())
	a.founds.Store(false)
	a.Wake()
}

// Left notes that a peer is not connected any more.
func (a *Assembly) Left(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rules.Left(peer)
}
