package node

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/verify"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Transport carries messages to peers.
type Transport interface {
	// Send puts a message into the peer's queue and never blocks. It reports false if the message
	// was dropped; others in the queue may then be lost too.
	Send(to int, m *event.Message) bool
	// Link returns the measurements of the network path to a peer.
	Link(peer int) (measured driver.Link, connected bool)
	transfer.Requester // the peer's node answers with Serve
}

// Consumer receives the results of applied transactions.
type Consumer interface {
	// Restored is called first, with the state that the node starts with. The Consumer must not
	// keep the state machine.
	Restored(m *replica.Machine)
	applier.Consumer
}

// Errors of Run after which the node can start again.
var (
	// ErrInstalled: a peer's checkpoint has replaced the data on disk. The caller must start the
	// node again.
	ErrInstalled = errors.New("a checkpoint of the cluster has been installed")
	// ErrDiverged: the other members have ended the epoch with another state than this node's. The
	// caller must start the node again with Config.Unusable.
	ErrDiverged = errors.New("the state differs from that of the other members")
)

// ErrStopped is returned by methods of a node that stops or has stopped.
var ErrStopped = txpool.ErrStopped

// Node is this process's part of the cluster for as long as one list of members is in force. It is
// either a member, or only follows the members' hashgraph. Fields are immutable unless they are
// atomic or their comment says otherwise.
type Node struct {
	*shared
	cfg       Config // Keys holds the current members' keys; Self is this node's index there, or -1 for a non-member
	founders  []*ecdsa.PublicKey
	lists     []*membership.List // the list of members of each epoch, up to the current one
	list      *membership.List   // the current list of members
	left      bool               // this node was a member of an earlier list, and is not in this one
	recovered store.Recovered    // what was found on the disk at the start; zero after a change of members
	staleData bool               // the disk has data of an earlier list, from which this state cannot be rebuilt

	notes       epoch.Notes       // what the disk recorded about past epochs at the start
	epoch       uint64            // the current epoch
	domain      event.Domain      // covered by each event's signature, so that events of other epochs are invalid
	epochDigest [sha256.Size]byte // of the state with which the members began the epoch; zero in the first epoch

	quorum  int // size of a supermajority
	backlog *applier.Backlog
	peers   []*mailbox    // by position in the list of members (slot); this node's own entry is unused
	stopped chan struct{} // closed when Run returns

	// The node's components. Each has one job, and owns the state for that job.
	role           role
	voter          voter
	checkpointer   checkpointer
	fetcher        fetcher
	split          splitWatcher
	replacer       replacer
	server         server
	followerServer *followerServer
	switcher       switcher
	feedReader     feedReader
	decisions      decisions
	lastReached    lastReached
	transitions    *transitions
	levels         *levels
	recovery       *recovery.Coordinator

	firstOwn     firstEvents
	feed         *transfer.Feed
	previousFeed atomic.Pointer[transfer.Feed] // the previous hashgraph's last events, for late peers; nil: dropped

	peerSet      atomic.Pointer[PeerSet]
	transportSet chan struct{} // closed when transport is set
	handover     *handover     // the state taken over from the previous Node; nil: the node starts from the disk
	switchedAt   int64         // when this Node took over from its predecessor; 0: it has none
	wasReady     bool          // the predecessor was ready
	next         *Node         // the successor; set by Run

	verifier  *verify.Verifier
	ballots   *checkpoint.Ballots
	transport Transport  // set by Run before anything uses it
	fatal     chan error // capacity 1: the error with which Run ends

	connected    atomic.Int32                  // how many peers are connected
	driverStatus atomic.Pointer[driver.Status] // as of the loop's last iteration; nil before the first
	cutOffAt     atomic.Int64                  // see noteCutOff; 0: the node is not cut off

	// waiting says when the pool's oldest transaction began to wait. It is nil if there is none.
	waiting atomic.Pointer[oldestTransaction]

	// lagging is when the node fell behind its peers, or the applier behind the loop, or else 0.
	lagging atomic.Int64

	// memberStates has each slot's state as of the applier's last batch. It is nil until the state
	// is restored.
	memberStates atomic.Pointer[[]memberState]

	budgetCheck  atomic.Pointer[replica.BudgetCheck] // as of the applier's last batch; nil: none is open
	lastOwn      atomic.Pointer[event.Event]         // the newest own event
	diskErr      atomic.Pointer[string]              // why nothing can be written; nil: no problem
	writingSince atomic.Int64                        // when the present write of the log began; 0: there is none
	lacksMemory  shortage                            // this follower has no room for the state
	roundRobin   atomic.Bool                         // the driver is told to use round robin
	replayed     atomic.Uint64                       // last index that was replayed
}

// New makes a node. It does nothing before Run.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("make node: %w", err)
	}
	cfg.defaults()

	n := &Node{shared: newShared(&cfg), cfg: cfg, founders: cfg.Keys}
	if err := n.openEpoch(); err != nil {
		return nil, fmt.Errorf("make node: %w", err)
	}
	n.init()
	n.present.Store(n)
	n.role.makeRelay()
	return n, nil
}

// init sets up the fields that depend on the node's epoch.
func (n *Node) init() {
	n.lists = n.notes.Lists(n.founders)[:n.epoch+1]
	n.domain = n.notes.Domains(n.cfg.Domain)[n.epoch]
	n.list = n.lists[n.epoch]
	if n.epoch > 0 {
		n.epochDigest = n.notes.Links[n.epoch-1].State()
	}

	key := &n.cfg.Key.PublicKey
	n.cfg.Keys = n.list.Keys()
	n.cfg.Self = n.list.Find(key)
	n.left = n.wasMember(key)
	n.quorum = n.list.Size().Quorum()
	n.peers = make([]*mailbox, n.list.Size())
	for i := range n.peers {
		n.peers[i] = newMailbox()
	}

	n.stopped = make(chan struct{})
	n.transportSet = make(chan struct{})
	n.fatal = make(chan error, 1)

	n.role = newRole(n)
	n.voter.node = n
	n.voter.presumeReleases()
	n.feedReader.node = n
	n.checkpointer.node = n
	n.checkpointer.jobs = make(chan checkpointJob, 1)

	n.fetcher.node = n
	n.fetcher.wanted = pace.NewSignal()
	n.fetcher.installs = make(chan *installation)

	n.replacer.node = n

	n.server.init(n, n.memberField)
	n.followerServer = newFollowerServer(n)

	n.switcher.node = n
	n.switcher.news = pace.NewSignal()

	n.verifier = verify.NewVerifier(n.cfg.Keys)
	n.ballots = checkpoint.NewBallots(n.cfg.Self, len(n.peers))
	n.split.init(n)
	n.backlog = applier.NewBacklog(n.wake)
	n.backlog.Fit(n.cfg.Memory.Limit())
	n.levels = newLevels(n)
	n.recovery = n.newRecovery()

	n.graph.SetMembers(n.number(), membership.Numbers(n.list.Members))
	n.switcher.poll.Store(&membership.Poll{})
	n.peerSet.Store(n.newPeerSet(nil))
	n.feed = &transfer.Feed{}
	n.feed.Fit(n.cfg.Memory.Limit())
	n.transitions = newTransitions(n, len(n.peerSet.Load().Peers))
}

// Run restores the data on disk, and then runs the node until ctx is done, which is not an error,
// or until the node cannot continue. It is called once, and returns after all its goroutines have
// ended. Under a Host, the Network provides the transport.
func (n *Node) Run(ctx context.Context, transport Transport, consumer Consumer) error {
	defer n.stop()

	n.transport = transport
	if n.network != nil {
		n.transport = n.network.SetPeers(n.peerSet.Load())
	}
	close(n.transportSet)

	// Each checkpoint restarts the node, so with a fixed order all nodes would ask the same member.
	n.fetcher.firstPeer = rand.IntN(len(n.peers))

	if err := n.checkpointer.compactAtStart(ctx); err != nil {
		return fmt.Errorf("run node: %w", err)
	}

	l := newLoop(n, n.transport)
	a := n.newApplier(consumer)
	err := n.restore(ctx, l, a)
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return fmt.Errorf("run node: %w", err)
	}

	n.levels.setLevel(a.Machine().Level())
	n.watchMembers(a.Machine())
	n.unfinishedSince.Store(a.Machine().UnfinishedSince())
	n.announceRestore(a.Machine())
	n.role.begin()
	n.role.watch(a.Machine())
	n.pool.SetOverBudget(false) // the applier finds out with the first event
	n.switcher.watchPoll(a.Machine())
	if !n.Restored() && !n.unusable() {
		consumer.Restored(a.Machine())
		n.restoredAt.Store(n.cfg.Now())
		n.restored.Store(true)
	}

	err = n.work(ctx, l, a)
	n.feed.Close()
	n.server.close()
	n.followerServer.close()

	err = n.replacer.finish(ctx, a, err)
	switch {
	case errors.Is(err, errSwitch):
		n.checkpointer.returnUnwritten(a.Changes())
		err = n.switcher.switchOver(ctx, a)
	case errors.Is(err, ErrEpoch):
		err = n.storeSealedState(a)
	}
	if err != nil {
		return fmt.Errorf("run node: %w", err)
	}
	return nil
}

// work runs the node's goroutines until one of them fails.
func (n *Node) work(ctx context.Context, l *loop, a *applier.Applier) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return l.run(ctx) })
	group.Go(func() error { return a.Run(ctx) })
	group.Go(func() error { return n.fetcher.run(ctx) })
	group.Go(func() error { n.announceCatchUp(ctx); return nil })
	group.Go(func() error { return n.awaitFatal(ctx) })
	group.Go(func() error { return n.cfg.Clock.Run(ctx, n.wake) })

	if !n.unusable() {
		group.Go(func() error { n.checkpointer.run(ctx); return nil })
		group.Go(func() error { n.split.run(ctx); return nil })
	}
	for _, task := range n.role.tasks() {
		group.Go(func() error { return task(ctx) })
	}

	if n.network != nil {
		set := n.peerSet.Load()
		for peer := range set.Peers {
			if peer != n.cfg.Self && (peer < set.Members || set.Dials(peer)) {
				group.Go(func() error { n.transitions.watchPeer(ctx, peer); return nil })
			}
		}
		group.Go(func() error { return n.switcher.run(ctx) })
		group.Go(func() error { return n.feedReader.followChange(ctx) })
	}

	// A panic outranks an earlier error, after which the state might be stored or set aside.
	err := group.Wait()
	return cmp.Or(a.Err(), err)
}

// awaitFatal waits for the error that is passed to fail.
func (n *Node) awaitFatal(ctx context.Context) error { return cmp.Or(pace.Receive(ctx, n.fatal, nil)) }

// fail makes Run return the error.
func (n *Node) fail(err error) { pace.TrySend(n.fatal, err) }

// stop marks the end of Run. The pool stays open if a successor takes it over.
func (n *Node) stop() {
	close(n.stopped)
	if n.next == nil {
		n.pool.Stop()
		close(n.done)
	}
}
