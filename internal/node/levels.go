package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// askEvery is how often this node asks its peers which levels they support. With a
	// short Config.RiseAfter, it asks as often as every askSoonest, and in a new cluster
	// every newClusterAskEvery.
	askEvery, askSoonest = 5 * time.Second, 500 * time.Millisecond
	// answerWithin is how long a peer may take to answer.
	answerWithin = 5 * time.Second
	// raiseStagger is the delay, in ns, between the turns of two members to propose a higher level.
	// The members take turns in the order of their positions in the list of members (slots).
	raiseStagger = int64(15 * time.Second)
	// startupGrace is how long after its start, in ns, a node waits before it logs which members
	// keep the level from being raised.
	startupGrace = int64(15 * time.Second)
)

// levels raises the cluster to the highest machine level that all members support (package level).
//
// Concurrency: safe for use by many goroutines.
type levels struct {
	node      *Node
	holdsBack bool // this node is configured to keep the level from being raised
	newCluster

	begun  int64
	askNow pace.Signal

	promise promiseState
	skew    clockSkew

	mu         sync.Mutex       // lock promise.mu first if both are needed
	tracker    *level.Tracker   // guarded by mu
	clocks     []*time.Duration // by slot: how far the member's clock is ahead; nil: unknown; guarded by mu
	lastLogged string           // the last log line about the next level; guarded by mu
	unpromised []int            // the slots of members that did not sign the next level when last asked; guarded by mu
}

func newLevels(n *Node) *levels {
	l := &levels{
		node: n, holdsBack: n.cfg.RiseAfter == 0, promise: promiseState{required: level.First},
		clocks: make([]*time.Duration, len(n.cfg.Keys)), askNow: pace.NewSignal(),
	}
	supports := n.cfg.Highest
	if l.holdsBack {
		supports = n.Level()
	}
	delay := n.cfg.RiseAfter
	l.startedEmpty = !l.holdsBack && n.recovered.Empty
	if l.startedEmpty {
		delay = 0
	}
	l.tracker = level.NewTracker(max(0, n.cfg.Self), len(n.cfg.Keys), supports, delay)
	return l
}

// run asks the peers which levels they support, raises the level when all are ready, and lets older
// releases open the data directory again when this node's promise (its signed consent to the next
// level) has expired.
func (l *levels) run(ctx context.Context) error {
	l.begun, l.promise.since = l.node.cfg.Now(), l.node.applied.Index.Load()
	every := askEvery
	if !l.holdsBack {
		every = min(askEvery, max(askSoonest, l.node.cfg.RiseAfter/4))
	}
	for pause := time.Duration(0); l.askNow.Wait(ctx, pause); pause = l.pause(every) {
		if l.skew.asked.Load() != 0 { // first, since a peer that hangs would delay it
			l.node.reportClock()
		}
		if err := l.pollPeers(ctx); err != nil {
			return err
		}
		l.skew.compare(l.clockOffsets(), l.node.quorum, l.node.cfg.Logger)
		if l.node.timeIsBehind(l.clockOffsets()) {
			l.node.reportClock()
		}
		l.releaseExpired()
		l.logProgress()
		if next, ok := l.due(); ok {
			l.proposeRise(ctx, next)
		}
	}
	return nil
}

// askAll asks all peers at once for their levels. It returns an error if the cluster is at a
// level that this program does not support. It believes that only if more peers report it than
// can be faulty.
func (l *levels) askAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var tooNew atomic.Int32
	pace.Parallel(l.node.peers, func(peer int, _ *mailbox) {
		if peer != l.node.cfg.Self && l.ask(ctx, peer) {
			tooNew.Add(1)
		}
	})
	if int(tooNew.Load()) > l.node.ballots.Faults {
		return level.ErrUnsupported
	}
	return nil
}

// ask asks a peer for its levels, and reports whether the peer is at a level that this program does
// not support.
func (l *levels) ask(ctx context.Context, peer int) (tooNew bool) {
	s, err := l.requestLevel(ctx, peer)
	if err == nil {
		l.node.voter.noteRelease(peer, !s.awaitsVotes)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.clocks[peer] = nil
		return false // the peer's earlier answer expires by itself
	}
	l.tracker.Record(peer, s.Report, l.node.cfg.Now())
	l.clocks[peer] = s.clock
	return s.level > l.node.cfg.Highest
}

// due returns the level to which this node should raise the cluster now, if any. The member in the
// first slot tries first; the next one tries a little later if nothing has happened.
func (l *levels) due() (next uint64, ok bool) {
	now := l.node.cfg.Now()
	l.mu.Lock()
	next, at := l.tracker.Next(now)
	l.mu.Unlock()
	p := l.node.driverStatus.Load()
	able := p != nil && p.State == driver.Active && l.node.Quorum()
	return next, able && next > l.node.Level() && now >= at+int64(l.node.cfg.Self)*raiseStagger
}

// proposeRise collects the level promises of all members that are not left out, and submits them.
// If one is missing, run tries again later.
func (l *levels) proposeRise(ctx context.Context, next uint64) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if !l.advanceTime(ctx) {
		return
	}
	now := l.node.applied.Time.Load()
	promises := make([]*event.LevelPromise, len(l.node.peers))
	without := l.status().Without
	pace.Parallel(l.node.peers, func(member int, _ *mailbox) {
		if slices.Contains(without, l.node.list.Members[member].Number) {
			return // its promise is not needed, and an expired one would make the whole command invalid
		}
		if w, err := l.requestPromise(ctx, member, next, now); err != nil {
			l.node.cfg.Logger.Debug("member does not confirm the next machine level",
				l.node.memberField(member), zap.Error(err))
		} else {
			promises[member] = w
		}
	})
	var lacks []int
	if rise := newRise(next, promises); rise != nil {
		_ = l.node.pool.TrySubmit(fair.Key{}, rise, effect.Token{}) // fails if the pool is full; run tries again
	} else {
		lacks = container.Indexes(len(promises), func(member int) bool { return promises[member] == nil })
	}
	l.mu.Lock()
	l.unpromised = lacks
	l.mu.Unlock()
}

// newRise builds the command that raises the level. The promises must have been verified. It
// returns nil if there are too few.
func newRise(next uint64, promises []*event.LevelPromise) *command.Rise {
	rise, latest := &command.Rise{Level: next}, int64(0)
	for _, w := range promises {
		if w != nil {
			rise.Promises, latest = append(rise.Promises, *w), max(latest, w.Time)
		}
	}
	if !level.PromisesSuffice(len(promises), next, latest, rise.Promises,
		func(*event.LevelPromise) bool { return true }) {
		return nil
	}
	return rise
}

// advanceTime submits no-ops (command.Tick) until a transaction is applied. Promises need a current
// consensus time, and that time does not advance in an idle cluster.
func (l *levels) advanceTime(ctx context.Context) bool {
	before := l.node.applied.Index.Load()
	for l.node.applied.Index.Load() == before {
		l.node.submitTick()
		if !pace.Sleep(ctx, tickEvery) {
			return false
		}
	}
	return true
}

// logProgress logs the progress towards the next level whenever it changes.
func (l *levels) logProgress() {
	s := l.status()
	l.mu.Lock()
	defer l.mu.Unlock()
	message, waits := "", s.WaitsFor
	switch {
	case len(s.WaitsFor) > 0 && l.node.cfg.Now() < l.begun+startupGrace: // the peers may not have answered yet
	case s.Held || s.Level >= l.node.cfg.Highest || l.node.whyOutside() != "":
	case s.Next > s.Level && len(l.unpromised) > 0:
		message, waits = "cannot raise the machine level yet; retrying", l.node.list.Numbers(l.unpromised)
	case s.Next > s.Level:
		message = fmt.Sprintf("all members speak machine level %d; the cluster will rise to it", s.Next)
	default:
		message = "the cluster stays at its machine level until all members speak the next"
	}
	if message != "" && message != l.lastLogged {
		l.node.cfg.Logger.Info(message, zap.Uint64("level", s.Level),
			zap.Duration("in", s.RisesIn), zap.Ints("waits_for", waits))
	}
	l.lastLogged = message
}

// LevelStatus describes the state machine's level and the progress towards the next one.
type LevelStatus struct {
	Level    uint64        `json:"level"`               // the current level, the same on every node at the same index
	Speaks   uint64        `json:"speaks"`              // the highest level that this program supports
	Held     bool          `json:"held"`                // this node keeps the level from being raised
	Next     uint64        `json:"next,omitempty"`      // the level that all members support, if it is a higher one
	RisesIn  time.Duration `json:"rises_in,omitempty"`  // ns until the cluster can be raised to Next
	WaitsFor []int         `json:"waits_for,omitempty"` // the members that are not known to support a higher level

	// The members that operators agreed not to wait for; see LeaveOut.
	Without []int `json:"without,omitempty"`
}

func (l *levels) status() LevelStatus {
	s := LevelStatus{Level: l.node.Level(), Speaks: l.node.cfg.Highest, Held: l.holdsBack}
	now := l.node.cfg.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if next, at := l.tracker.Next(now); next > s.Level {
		s.Next, s.RisesIn = next, time.Duration(max(0, at-now))
	} else if s.Level < l.node.cfg.Highest {
		s.WaitsFor = l.node.list.Numbers(l.tracker.Silent(s.Level+1, now))
	}
	s.Without = l.node.list.Numbers(l.tracker.LeftOut(now))
	return s
}

// supported returns the highest machine level that a member's program supports, or 0 if that
// is unknown.
func (l *levels) supported(member int) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tracker.Supports(member, l.node.cfg.Now())
}

// clockOffsets returns, by slot, how far each member's clock is ahead of this node's.
func (l *levels) clockOffsets() []*time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.clocks)
}

// Level returns the level of the state machine.
func (s *shared) Level() uint64 { return s.level.Load() }

// LeaveOut records that the operator agrees to raise the level without these members. The agreement
// lasts an hour, and takes effect once the operators of a supermajority of nodes have given it.
func (n *Node) LeaveOut(members []int) error {
	members = slices.Compact(slices.Sorted(slices.Values(members)))
	for i, m := range members {
		members[i] = n.list.Slot(m)
		if members[i] < 0 || members[i] == n.cfg.Self {
			return fmt.Errorf("cannot leave out member %d: want another member, from 0 to %d",
				m, n.list.Members[len(n.peers)-1].Number)
		}
	}
	if most := len(n.cfg.Keys) - n.quorum; len(members) > most {
		return fmt.Errorf("a cluster of %d can leave out %d members at most, not %d",
			len(n.cfg.Keys), most, len(members))
	}
	n.levels.mu.Lock()
	defer n.levels.mu.Unlock()
	n.levels.tracker.LeaveOut(members, n.cfg.Now())
	return nil
}
