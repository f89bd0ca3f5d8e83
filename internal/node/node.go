package node

import (
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/verify"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/util/clock"
)

// Transport carries messages to peers.
type Transport interface {
	// Send puts a message into the peer's queue and never blocks. It reports false if the message was dropped; others in the queue
	// may then be lost too.
	Send(to int, m *event.Message) bool
	// Request sends a request to a connected peer, whose node answers it with Serve. The caller closes the answer.
	Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error)
}

// Consumer receives the results of applied transactions.
type Consumer interface {
	// Restored is called first, with the state that the node starts with. The Consumer must not keep the state machine.
	Restored(m *replica.Machine)
	applier.Consumer
}

// Errors of Run after which the node can start again.
var (
	// ErrInstalled: a peer's checkpoint has replaced the data on disk. The caller must start the node again.
	ErrInstalled = errors.New("a checkpoint of the cluster has been installed")
	// ErrDiverged: the other members agree on a state that differs from this node's. The caller must set the data directory
	// aside and start the node again without it.
	ErrDiverged = errors.New("the state differs from that of the other members")
)

// ErrStopped is returned by methods of a node that stops or has stopped.
var ErrStopped = txpool.ErrStopped

// Config configures a node. Self, Keys, Key and Domain must be set.
type Config struct {
	Syncs bool // each own event waits until the disk has it

	Self   int                // this node's index in Keys; -1: look it up by Key, which need not be in Keys
	Keys   []*ecdsa.PublicKey // the founding members' keys, in the order of their address book
	Key    *ecdsa.PrivateKey  // this node's key
	Domain event.Domain       // the founding address book's domain, under which events of the first epoch are signed

	// Expected is the latest list of members in the address book; nil means the founding list. Proposed is true if the cluster may
	// not have decided on that list yet.
	Expected *membership.List
	Proposed bool

	Disk   Disk          // nil: everything is kept in memory only
	Past   string        // where this node's earlier data was, if Disk is empty; "": it never had any
	Policy driver.Policy // zero: the driver's defaults
	Limits driver.Limits // zero: the driver's defaults
	// History records what is applied; nil: nothing does.
	History History
	// NodeTimeout is how long a peer with clients may be unreachable before this node suspects it to be dead; 0: never.
	NodeTimeout time.Duration
	// RiseAfter is how long the cluster waits before it raises the machine level, once all members support a higher one. With 0,
	// this node keeps the level from being raised.
	RiseAfter time.Duration
	// Risen is called with the state machine's level if that is above the first: after a start, and after each rise. It must not
	// block.
	Risen func(level uint64)
	// Prove submits a replica.Tick after the start and whenever a peer connects or disconnects, so that Ready knows that the
	// cluster orders this node's transactions. Without it Ready relies on connections and on what clients submit.
	Prove bool
	// KeyInUse reports whether another process has authenticated with this node's key since the start; nil: unknown.
	KeyInUse func() bool
	// PoolBytes bounds what was submitted here and is not applied yet, each transaction counting its bytes and 256
	// more; default 64 MiB, which is at most 262,144 transactions.
	PoolBytes int
	// Clock tells the time. If it is nil, the node uses a clock that starts at the system time and stores nothing.
	Clock *clock.Clock
	// Now is overwritten with Clock.Now. If Clock is nil, Now may be set to the clock's only time source: ns since 1970, without
	// jumps.
	Now    func() int64
	Logger *zap.Logger // nil: silent
}

func (c *Config) validate() error {
	switch {
	case len(c.Keys) == 0 || len(c.Keys) > event.MaxMembers:
		return fmt.Errorf("%d members", len(c.Keys))
	case c.Self == -1 && c.Key != nil:
	case c.Self < 0 || c.Self >= len(c.Keys):
		return fmt.Errorf("self %d of %d members", c.Self, len(c.Keys))
	case c.Key == nil || !c.Key.PublicKey.Equal(c.Keys[c.Self]):
		return errors.New("the key is not that of self")
	}
	return nil
}

// Node is a member of one list of members, or a non-member that follows that list's graph. Fields are immutable unless they are
// atomic or their comment says otherwise.
type Node struct {
	*shared
	cfg         Config // Self and Keys are slots of the current list; Self is -1 for a non-member
	founders    []*ecdsa.PublicKey
	lists       []*membership.List // by epoch, up to the current one
	list        *membership.List   // the current one
	left        bool               // this node was a member of an earlier list, and is not in this one
	recovered   store.Recovered    // what the disk had at the start; zero after a change of members
	staleData   bool               // the data on disk belongs to an earlier list, and does not lead to this one
	notes       epoch.Notes        // the epoch notes, as they were on disk at the start
	epoch       uint64             // the current epoch
	domain      event.Domain       // the domain under which the epoch's events are signed
	epochDigest [sha256.Size]byte  // digest of the epoch's first state, which its link certifies; zero in the first epoch
	quorum      int                // size of a supermajority
	backlog     *applier.Backlog
	peers       []*mailbox    // by slot; this node's own is unused
	stopped     chan struct{} // closed when Run returns

	switcher     switcher
	links        *links
	feed         *feed
	previousFeed atomic.Pointer[feed] // the feed of the previous graph; nil once it is dropped
	peerSet      atomic.Pointer[Roster]
	poll         atomic.Pointer[membership.Poll] // approvals of the next list, as of the applier's last batch
	lostAtRound  atomic.Uint64                   // a round for which no peer's feed had the events
	transportSet chan struct{}                   // closed when transport is set
	handover     *handover                       // nil: the node starts from the disk
	switchedAt   int64                           // when this Node took over from its predecessor; 0: it has none
	wasReady     bool                            // the predecessor was ready
	next         *Node                           // the successor; set by Run

	verifier  *verify.Verifier
	ballots   *ballots
	clocks    clocks
	levels    *levels
	recovery  *recovery.Coordinator
	transport Transport          // set by Run before anything uses it
	fatal     chan error         // capacity 1: the error with which Run ends
	wanted    chan struct{}      // raised when the node lacks events that peers may have on disk
	installs  chan *installation // fetched checkpoints, for the loop
	offered   shelf[*certified]  // checkpoints that peers are fetching
	tails     shelf[*tail]       // the logs that follow those checkpoints
	disputed  sync.Once          // logs the first time that members disagree
	firstPeer int                // rotates the order in which peers are asked; only run uses it

	connected      atomic.Int32                        // how many peers are connected
	driverStatus   atomic.Pointer[driver.Status]       // as of the loop's last iteration; nil before the first
	waiting        atomic.Pointer[oldestTransaction]   // since when the oldest transaction in the pool waits; nil: the pool is empty
	lagging        atomic.Int64                        // since when the node lags behind its peers, or the applier behind the loop; 0: neither does
	memberStates   atomic.Pointer[[]memberState]       // by slot, as of the applier's last batch; nil before the state is restored
	lastOwn        atomic.Pointer[event.Event]         // the newest own event
	diskErr        atomic.Pointer[string]              // why nothing can be written; nil: no problem
	lastCheckpoint atomic.Pointer[checkpoint.OwnVote]  // the vote on the last checkpoint on the disk; nil: none, or not read yet
	checkpointErr  atomic.Pointer[error]               // why the last checkpoint could not be written; nil: no problem
	replayed       atomic.Uint64                       // last index that was replayed
	installed      atomic.Bool                         // a peer's checkpoint was installed, and the log after it was not read yet
	progress       atomic.Pointer[checkpoint.Progress] // progress of the checkpoint or log being fetched; nil: none is

	// fetching is set while the records of a checkpoint are being fetched. A lost node cannot use what its peers gossip, and asking
	// them for events that they do not have would only delay the transfer.
	fetching       atomic.Bool
	readingLog     atomic.Bool // a peer's log is being read
	sharesComputer atomic.Bool // a connected peer runs on the same computer

	checkpointing  atomic.Bool  // a checkpoint is being made; set by the loop, reset by the checkpointer
	manyChanges    atomic.Bool  // the changes that wait for a checkpoint have reached maxChangedBytes; set by the applier
	checkpointTook atomic.Int64 // how long the last checkpoint took to write, in ns

	purged atomic.Uint64 // the round up to which the driver is to drop events; set by the purger, reset by the loop
}

// New makes a node. It does nothing before Run.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("make node: %w", err)
	}
	cfg.defaults()
	n := &Node{shared: newBoot(&cfg), cfg: cfg, founders: cfg.Keys}
	if err := n.openEpoch(); err != nil {
		return nil, fmt.Errorf("make node: %w", err)
	}
	n.init()
	return n, nil
}

// init sets up the fields that depend on the node's epoch.
func (n *Node) init() {
	n.lists, n.domain = n.notes.Lists(n.founders)[:n.epoch+1], n.notes.Domains(n.cfg.Domain)[n.epoch]
	if n.list = n.lists[n.epoch]; n.epoch > 0 {
		n.epochDigest = n.notes.Links[n.epoch-1].State()
	}
	key := &n.cfg.Key.PublicKey
	n.cfg.Keys, n.cfg.Self, n.left = n.list.Keys(), n.list.Find(key), n.wasMember(key)
	n.quorum, n.peers = n.list.Size().Quorum(), make([]*mailbox, n.list.Size())
	for i := range n.peers {
		n.peers[i] = newMailbox()
	}
	n.stopped, n.transportSet, n.fatal = make(chan struct{}), make(chan struct{}), make(chan error, 1)
	n.wanted, n.installs, n.switcher.news = make(chan struct{}, 1), make(chan *installation), make(signal, 1)
	n.offered.keep, n.tails.keep = servedFor, tailKept
	n.verifier = verify.NewVerifier(n.cfg.Keys)
	n.ballots = newBallots(n.cfg.Self, len(n.peers))
	n.backlog = applier.NewBacklog(n.wake)
	n.levels = newLevels(n)
	n.recovery = n.newRecovery()
	n.graph.Seat(n.number(), membership.Numbers(n.list.Members))
	n.poll.Store(&membership.Poll{})
	n.peerSet.Store(n.newPeerSet(nil))
	n.feed, n.links = &feed{}, newLinks(len(n.peerSet.Load().Peers))
}

func (c *Config) defaults() {
	if c.PoolBytes == 0 {
		c.PoolBytes = 64 << 20
	}
	if c.History == nil {
		c.History = noHistory{}
	}
	if c.Logger == nil {
		c.Logger = zap.NewNop()
	}
	if c.Clock == nil {
		c.Clock = clock.New(clock.Config{Steady: c.Now, Logger: c.Logger})
	}
	c.Now = c.Clock.Now
}

// Run restores the data on disk, and then runs the node until ctx is done, which is not an error, or until the node cannot continue.
// It is called once, and returns after all its goroutines have ended. Under a Host, the Network provides the transport.
func (n *Node) Run(ctx context.Context, transport Transport, consumer Consumer) error {
	defer n.stop()
	if n.transport = transport; n.network != nil {
		n.transport = n.network.Seat(n.peerSet.Load())
	}
	close(n.transportSet)
	n.firstPeer = rand.IntN(len(n.peers))
	c := &checkpointer{node: n, jobs: make(chan checkpointJob, 1)}
	l := newLoop(n, n.transport)
	a := n.newApplier(consumer, c.jobs)
	switch err := n.restore(ctx, l, a); {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return fmt.Errorf("run node: %w", err)
	}
	n.setLevel(a.Machine().Level())
	n.watchMembers(a.Machine())
	n.watchPoll(a.Machine())
	if !n.Restored() {
		consumer.Restored(a.Machine())
		n.restored.Store(true)
	}
	err := n.work(ctx, l, a, c)
	n.feed.close()
	n.offered.close()
	n.tails.close()
	if errors.Is(err, errSwitch) {
		c.returnUnwritten(a.Changes())
		err = n.switchOver(ctx, a)
	}
	if err != nil {
		return fmt.Errorf("run node: %w", err)
	}
	return nil
}

// work runs the node's goroutines until one of them fails.
func (n *Node) work(ctx context.Context, l *loop, a *applier.Applier, c *checkpointer) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return l.run(ctx) })
	group.Go(func() error { return a.Run(ctx) })
	group.Go(func() error { c.run(ctx); return nil })
	group.Go(func() error { return n.fetch(ctx) })
	group.Go(func() error { return n.awaitFatal(ctx) })
	group.Go(func() error { return n.cfg.Clock.Run(ctx, n.wake) })
	if n.member() {
		group.Go(func() error { return n.levels.run(ctx) })
		group.Go(func() error { return n.recovery.Run(ctx) })
	}
	if n.network != nil {
		r := n.peerSet.Load()
		for peer := range r.Peers {
			if peer != n.cfg.Self && (peer < r.Members || r.Dials(peer)) {
				group.Go(func() error { n.watchPeer(ctx, peer); return nil })
			}
		}
		group.Go(func() error { return n.awaitSwitch(ctx) })
		group.Go(func() error { return n.catchUp(ctx) })
	}
	return group.Wait()
}

// awaitFatal waits for the error that is passed to fail.
func (n *Node) awaitFatal(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-n.fatal:
		return err
	}
}

// fail makes Run return the error.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default:
	}
}

func (n *Node) stop() {
	close(n.stopped)
	if n.next == nil {
		n.pool.Stop()
		close(n.done)
	}
}

// wake makes the loop run another iteration.
func (b *shared) wake() {
	select {
	case b.wakes <- struct{}{}:
	default:
	}
}

// Pool returns the pool to which commands are submitted. Their results come to the Consumer.
func (b *shared) Pool() *txpool.Pool { return b.pool }

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Graph returns the recorder of the hashgraph as this node sees it.
func (b *shared) Graph() *graph.Recorder { return b.graph }

// Mine reports whether the connection was made on this node since its start.
func (n *Node) Mine(c replica.Conn) bool {
	return c.Node == n.number() && c.Incarnation == n.pool.Incarnation()
}
