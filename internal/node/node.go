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
	// Send puts a message into the peer's queue and never blocks. It reports false if the message was dropped, and maybe others
	// in the queue.
	Send(to int, m *event.Message) bool
	// Request sends a request to a connected peer, whose node answers it with Serve. The caller closes the answer.
	Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error)
}

// Consumer receives the results of applied transactions.
type Consumer interface {
	// Restored is called first, with the state that the node starts with. The Consumer must not keep the machine.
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

	Self   int                // this node's index in Keys; -1: it is found by its key, and need not be among them
	Keys   []*ecdsa.PublicKey // of the founding members, in the order of their address book
	Key    *ecdsa.PrivateKey  // of this node
	Domain event.Domain       // of the address book: events of the first epoch are signed under it

	// Expected is the latest list of members that the address book knows, which may be only Proposed; nil: the founding one.
	Expected *membership.List
	Proposed bool

	Disk   Disk          // nil: everything is kept in memory only
	Past   string        // where this node's earlier data was, if Disk is empty; "": it never had any
	Policy driver.Policy // zero: the driver's defaults
	Limits driver.Limits // likewise
	// History records what is applied; nil: nothing does.
	History History
	// NodeTimeout is how long a peer with clients may be unreachable before this node suspects it to be dead; 0: never.
	NodeTimeout time.Duration
	// RiseAfter is how long the cluster waits, once all members support a higher machine level, before it rises to it; 0: this
	// node prevents the rise.
	RiseAfter time.Duration
	// Risen is called with the machine's level if that is above the first: after a start, and after each rise. It must not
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
	// Clock tells the time; nil: one that starts with the system's, and keeps nothing over a restart.
	Clock *clock.Clock
	// Now is Clock.Now. Without a Clock it may be set, to ns since 1970 without steps, and is all that the clock goes by.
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

// Node is one member of a list, or a node that follows its graph. Fields that are neither atomic nor marked otherwise are immutable.
type Node struct {
	*boot
	cfg      Config // with Self and Keys by the places of the present list; Self is -1 if this node has none
	founders []*ecdsa.PublicKey
	lists    []*membership.List // by epoch, up to the present one
	list     *membership.List   // the present one
	left     bool               // this node is in an earlier list only
	found    store.Recovered    // on the disk at the start; zero after a switch
	behind   bool               // the data on the disk are of an earlier list, and do not lead to this one
	notes    epoch.Notes        // about epochs, as the disk had them at the start
	epoch    uint64             // the current epoch
	domain   event.Domain       // under which its events are signed
	begun    [sha256.Size]byte  // digest of the state with which the epoch began, which is certified by the link to the epoch; zero in the first
	quorum   int                // size of a supermajority
	backlog  *applier.Backlog
	peers    []*mailbox    // by member; this node's is unused
	stopped  chan struct{} // closed when Run returns

	change   change
	links    *links
	feed     *feed
	remains  atomic.Pointer[feed] // of the graph before; nil: none any more
	roster   atomic.Pointer[Roster]
	poll     atomic.Pointer[membership.Poll] // after the applier's last batch
	adrift   atomic.Uint64                   // a round for which no feed had the events
	seated   chan struct{}                   // closed when transport is set
	heritage *heritage                       // nil: the node begins with the disk
	switched int64                           // when it took over; 0: it did not
	wasReady bool                            // the node before it was ready
	next     *Node                           // takes over; set by Run

	verifier  *verify.Verifier
	ballots   *ballots
	clocks    clocks
	levels    *levels
	assembly  *recovery.Assembly
	transport Transport          // set by Run before anything uses it
	fatal     chan error         // capacity 1: the error with which Run ends
	strays    chan struct{}      // capacity 1: the node lacks events that peers may have on their disks
	installs  chan *installation // fetched checkpoints, for the loop
	served    shelf[*certified]  // checkpoints that peers are fetching
	tails     shelf[*tail]       // the logs after them
	disputed  sync.Once          // logs the first time that members disagree
	turn      int                // which peer is asked first; only fetch uses it

	connected atomic.Int32                        // peers
	picture   atomic.Pointer[driver.Status]       // after the loop's last turn; nil before the first
	waiting   atomic.Pointer[wait]                // since when the oldest transaction in the pool waits; nil: the pool is empty
	lagging   atomic.Int64                        // since when the node is behind its peers, or the applier behind the loop; 0: neither
	standings atomic.Pointer[[]standing]          // after the applier's last batch, by place; nil before the state is restored
	last      atomic.Pointer[event.Event]         // the newest own event
	disk      atomic.Pointer[string]              // why nothing can be written; nil: no problem
	kept      atomic.Pointer[checkpoint.OwnVote]  // the vote on the last checkpoint on the disk; nil: none, or not read yet
	unkept    atomic.Pointer[error]               // why the last checkpoint could not be written; nil: no problem
	replayed  atomic.Uint64                       // last index that was replayed
	installed atomic.Bool                         // a peer's checkpoint was installed, and the log after it was not read yet
	fetched   atomic.Pointer[checkpoint.Progress] // of a checkpoint or log that is being fetched; nil: none

	// The records of a checkpoint are being fetched. Meanwhile a lost node cannot use what its peers send, and asking them for
	// events that they do not have would only delay the answer.
	fetching  atomic.Bool
	following atomic.Bool // a peer's log is being read
	shared    atomic.Bool // a connected peer runs on this machine

	checkpointing  atomic.Bool  // a checkpoint is being made; set by the loop, reset by the checkpointer
	unwritten      atomic.Bool  // the changes that wait for a checkpoint have reached unwrittenBytes; set by the applier
	checkpointTook atomic.Int64 // how long the last one took to write, in ns

	purged atomic.Uint64 // the round up to which the driver is to drop events; set by the purger, reset by the loop
}

// New makes a node. It does nothing before Run.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("make node: %w", err)
	}
	cfg.defaults()
	n := &Node{boot: newBoot(&cfg), cfg: cfg, founders: cfg.Keys}
	if err := n.openEpoch(); err != nil {
		return nil, fmt.Errorf("make node: %w", err)
	}
	n.init()
	return n, nil
}

// init makes what belongs to the node's epoch.
func (n *Node) init() {
	n.lists, n.domain = n.notes.Lists(n.founders)[:n.epoch+1], n.notes.Domains(n.cfg.Domain)[n.epoch]
	if n.list = n.lists[n.epoch]; n.epoch > 0 {
		n.begun = n.notes.Links[n.epoch-1].State()
	}
	key := &n.cfg.Key.PublicKey
	n.cfg.Keys, n.cfg.Self, n.left = n.list.Keys(), n.list.Find(key), n.wasMember(key)
	n.quorum, n.peers = n.list.Size().Quorum(), make([]*mailbox, n.list.Size())
	for i := range n.peers {
		n.peers[i] = newMailbox()
	}
	n.stopped, n.seated, n.fatal = make(chan struct{}), make(chan struct{}), make(chan error, 1)
	n.strays, n.installs, n.change.news = make(chan struct{}, 1), make(chan *installation), make(signal, 1)
	n.served.keep, n.tails.keep = servedFor, tailKept
	n.verifier = verify.NewVerifier(n.cfg.Keys)
	n.ballots = newBallots(n.cfg.Self, len(n.peers))
	n.backlog = applier.NewBacklog(n.wake)
	n.levels = newLevels(n)
	n.assembly = n.newAssembly()
	n.graph.Seat(n.number(), membership.Numbers(n.list.Members))
	n.poll.Store(&membership.Poll{})
	n.roster.Store(n.newRoster(nil))
	n.feed, n.links = &feed{}, newLinks(len(n.roster.Load().Peers))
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

// Run runs the node until ctx is done, which is no error, or the node cannot continue. First it restores the data on disk. It
// is called once, and returns after all its goroutines have ended. The node of a Host gets its transport from the Network.
func (n *Node) Run(ctx context.Context, transport Transport, consumer Consumer) error {
	defer n.stop()
	if n.transport = transport; n.network != nil {
		n.transport = n.network.Seat(n.roster.Load())
	}
	close(n.seated)
	n.turn = rand.IntN(len(n.peers))
	c := &checkpointer{node: n, jobs: make(chan job, 1)}
	l := newLoop(n, n.transport)
	a := n.newApplier(consumer, c.jobs)
	switch err := n.restore(ctx, l, a); {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return fmt.Errorf("run node: %w", err)
	}
	n.rose(a.Machine().Level())
	n.watchMembers(a.Machine())
	n.watchPoll(a.Machine())
	if !n.Restored() {
		consumer.Restored(a.Machine())
		n.restored.Store(true)
	}
	err := n.work(ctx, l, a, c)
	n.feed.close()
	n.served.close()
	n.tails.close()
	if errors.Is(err, errSwitch) {
		c.giveBack(a.Changes())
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
		group.Go(func() error { return n.assembly.Run(ctx) })
	}
	if n.network != nil {
		r := n.roster.Load()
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

// awaitFatal returns the error with which fail ends Run.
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
		close(n.over)
	}
}

// wake makes the loop take another turn.
func (b *boot) wake() {
	select {
	case b.wakes <- struct{}{}:
	default:
	}
}

// Pool returns the pool to which commands are submitted. Their results come to the Consumer.
func (b *boot) Pool() *txpool.Pool { return b.pool }

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Graph returns the recorder of the hashgraph as this node sees it.
func (b *boot) Graph() *graph.Recorder { return b.graph }

// Mine reports whether the connection was made on this node since its start.
func (n *Node) Mine(c replica.Conn) bool {
	return c.Node == n.number() && c.Incarnation == n.pool.Incarnation()
}
