package node

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/liveness"
)

// What a node can do follows from its facts, by the pure function facts.health. The answer is
// computed on demand (health_facts.go) and never stored, since the loop may hang.

// readyPatience is how long, in ns, a node may lag or have none of its transactions ordered before
// it reports that it is not ready. Under full load both happen briefly, on all nodes at once.
const readyPatience = int64(3 * time.Second)

// health is what a node can do now.
type health struct {
	abilities
	ready  bool   // see Node.Ready
	reason string // why it is not ready
	busy   bool   // a follower would lag with any feeder
}

// abilities are the part of health that hot paths ask for. They follow from basicFacts alone.
type abilities struct {
	quorum         bool // see Node.Quorum
	stalled        bool // see Node.Stalled
	admits         bool // a network client may connect, once the node has caught up
	admitsEmbedded bool // so may a client of the program that embeds the node
	serves         bool // a member has a quorum and keeps up, as it tells its followers
	active         bool // it creates events, or has caught up and only waits for permission to
	takesFeed      bool // a follower can use new events

	earlyAccess EarlyAccess
	obstacle    Obstacle
}

// basicFacts are the facts that can be read without a lock.
type basicFacts struct {
	driver  *driver.Status    // nil before the loop's first iteration
	verdict *liveness.Verdict // never nil
	diskErr *string           // why the log cannot be written; nil: it can

	refusal string // why a split or an unusable state keeps it from serving clients

	members   int
	needed    int  // the size of a supermajority
	connected int  // members, without this node
	relayed   int  // members that it reaches only through a peer
	decides   bool // rounds were decided lately, although too few members are connected

	caughtUp  bool // once since its start; see CaughtUp
	switching bool // the members have just changed, and it was ready before
	fetches   bool // it reads a peer's checkpoint or log
	outdated  bool // it lacks the epoch's first state, or the current list of members

	follower    bool
	started     bool // the follower's start is in force
	lacksMemory bool // the follower has no room for the state

	dispatches bool // Config.DispatchesLocally
	start      startFacts
}

// facts are everything that a node's health depends on. Durations are in ns.
type facts struct {
	basicFacts
	roleFacts

	replayed    uint64 // the last index that was replayed from the log
	transfers   bool   // a transfer from a peer has begun
	transferred int    // how much of it is done, in percent
	outside     string // see Node.whyOutside

	lag       int64 // how long the node has lagged behind its peers, or the applier behind the loop
	waited    int64 // how long its oldest transaction has been the oldest
	unapplied bool  // decided rounds wait for the applier
	slowDisk  bool
}

// roleFacts are the facts that only one role has.
type roleFacts struct {
	// Of a member.
	held     bool   // it waits for the cluster to be founded, or to recover
	whyHeld  string // may be empty for a moment
	unproved bool   // it needs a proof and has none
	rising   bool   // the level of a new cluster is about to be raised

	// Of a follower.
	lost       bool  // only a checkpoint or a log can help it
	fewServe   bool  // the members that report a quorum may all be faulty
	mayBeAhead bool  // the members may have lost what it has applied, so that it must start afresh
	feedLag    int64 // how long the members have reported a higher index
}

// health derives all answers from the facts.
func (f *facts) health() health {
	h := health{abilities: f.abilities()}
	h.ready, h.reason = f.ready()
	h.busy = f.unapplied || f.diskErr != nil || f.slowDisk || !h.takesFeed
	return h
}

func (f *basicFacts) abilities() (a abilities) {
	if p := f.driver; p != nil {
		a.quorum = p.Err == nil && f.diskErr == nil && f.takesPart() && f.reachesQuorum()
		a.stalled = f.takesPart() && !a.quorum
		a.active = p.State == driver.Active || p.State == driver.Waiting
	}

	// A lone node that starts with a full disk never takes part, but has nothing left to apply either.
	alone := !f.follower && f.members == 1
	a.earlyAccess = f.earlyAccess()
	a.obstacle = f.obstacle()
	servesEarly := a.earlyAccess == AccessByState || a.earlyAccess == AccessByFiles
	a.stalled = a.stalled || servesEarly || f.dispatches && alone && f.diskErr != nil

	a.serves = (a.quorum || f.switching) && !f.verdict.Behind
	a.takesFeed = !f.fetches && !f.outdated && !f.lacksMemory

	startEnded := f.follower && f.caughtUp && !f.started
	a.admitsEmbedded = f.verdict.Serves(true) && !startEnded && !f.lacksMemory && f.refusal == ""

	// If the log cannot be written, clients should try the peers without waiting for the verdict.
	a.admits = a.admitsEmbedded && f.verdict.Serves(false) && (f.diskErr == nil || alone)
	return a
}

// takesPart reports whether the node has begun to submit, even if it lags now.
func (f *basicFacts) takesPart() bool {
	if f.follower {
		return f.started
	}
	return takesPart(f.driver.State)
}

// reachesQuorum reports whether events pass between this node and a supermajority. Those of a
// member may also pass through its peers.
func (f *basicFacts) reachesQuorum() bool {
	switch unreached := f.members - 1 - f.connected; {
	case f.follower:
		return f.connected >= f.needed || f.switching
	case f.connected+1 >= f.needed:
		return true
	case f.connected == 0, !f.takesPart(): // a starting node may wait for a connection
		return false
	case unreached >= f.needed: // they declare this node dead, which closes its clients
		return false
	}

	// Reports of peers also hold in an idle cluster. Decided rounds also cover longer paths, and
	// peers of a release that does not report its connections.
	return f.connected+f.relayed+1 >= f.needed || f.decides
}

// ready returns the first reason that applies. Operators' scripts look for these words.
func (f *facts) ready() (ready bool, reason string) {
	switch {
	case f.refusal != "":
		return false, f.refusal
	case f.switching:
		return true, ""
	case f.driver == nil && f.replayed > 0:
		return false, fmt.Sprintf("replaying the log, at index %d", f.replayed)
	case f.driver == nil:
		return false, "starting"
	case f.diskErr != nil:
		return false, "disk: " + *f.diskErr
	case f.lacksMemory:
		return false, tooLittleMemory
	case f.transfers:
		return false, fmt.Sprintf("catching up, %d %%", f.transferred)
	case f.outside != "":
		return false, f.outside
	case f.driver.Err != nil:
		return false, "ordering has stopped: " + f.driver.Err.Error()
	case f.follower:
		return f.followerReady()
	}
	return f.memberReady()
}

func (f *facts) memberReady() (ready bool, reason string) {
	switch state := f.driver.State; {
	case state == driver.Doubled:
		return false, keyInUse
	case f.held:
		return false, f.whyHeld
	case !f.reachesQuorum():
		return false, "no quorum"
	case !f.takesPart(), state == driver.Behind && f.unproved:
		return false, stateNames[state]
	}

	ready, reason = f.keepsUp()
	if ready && (f.unproved || f.rising || !f.caughtUp) {
		return false, "joining"
	}
	return ready, reason
}

func (f *facts) followerReady() (ready bool, reason string) {
	switch {
	case !f.reachesQuorum():
		return false, "no quorum"
	case f.lost:
		return false, "waiting for a member's checkpoint"
	case f.fewServe:
		return false, "too few members report a quorum"
	case !f.started, !f.caughtUp, f.mayBeAhead:
		return false, "joining"
	}
	return f.keepsUp()
}

// keepsUp checks that a node with a quorum follows the stream, and gets its transactions ordered.
func (f *facts) keepsUp() (ready bool, reason string) {
	switch {
	case max(f.lag, f.feedLag) > readyPatience:
		return false, stateNames[driver.Behind]
	case f.waited > readyPatience:
		return false, fmt.Sprintf("nothing was ordered for %d s", f.waited/int64(time.Second))
	case f.verdict.Withdrawn() != "":
		return false, f.verdict.Withdrawn()
	}
	return true, ""
}
