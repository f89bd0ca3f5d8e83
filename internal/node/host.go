package node

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/node/relay"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// shared is the state that lasts from the start of a node to its stop. A Node value, in contrast,
// belongs to one list of members. When the members change, the next Node takes over this state and
// the state machine, so clients only notice a pause.
type shared struct {
	network Network // nil: the Node runs without a Host, and its members cannot change
	pool    *txpool.Pool
	graph   *graph.Recorder
	applied *applier.Progress
	calls   applier.Calls
	wakes   pace.Signal   // wakes the loop
	done    chan struct{} // closed when the last Node has stopped

	ordered  chan struct{} // closed when the node's first proof is applied
	caughtUp chan struct{} // see CaughtUp

	// The node's end of package relay. One of them is nil.
	carrier *relay.Member
	relay   *relay.Follower

	present       atomic.Pointer[Node] // the Node of the current list of members
	admissions    admissions
	reportedIndex atomic.Uint64 // the index that this member tells followers
	started       atomic.Bool   // this follower's start is in force
	relayNews     pace.Signal   // raised when a member's report to this follower has changed

	unfinishedSince atomic.Uint64 // replica.Machine.UnfinishedSince
	saved           atomic.Int64  // see SavedBytes

	proof    proof                    // whether the cluster orders what this node submits
	level    atomic.Uint64            // the state machine's level
	deadline atomic.Pointer[deadline] // when the state machine next needs a transaction, to run timed work; nil: never
	stale    atomic.Uint64            // count of own events that went stale, that is, will never be ordered
	disputes atomic.Uint64            // how often a vote showed that members' states differ
	restored atomic.Bool              // the data on disk has been read

	restoredAt atomic.Int64 // when restored was set

	shortOfProcessor atomic.Bool   // see SetShortOfProcessor
	loggedBytes      atomic.Uint64 // of all events that were written to the log

	verdict atomic.Pointer[liveness.Verdict] // which members do not keep up with the stream; never nil
	relays  atomic.Pointer[liveness.Relays]  // which members are reached through which peers; may be nil

	// 1 + the sequence number of the pool's oldest transaction when an own event last went stale.
	staleNumber atomic.Uint64

	// A no-op (command.Tick) is submitted and not applied yet; set by the loop, reset by
	// the applier.
	ticking atomic.Bool

	suspecting atomic.Int32 // command.Suspect commands not applied yet; raised by the loop, lowered by the applier
	barriers   atomic.Int32 // commands that Node.order submitted and that are not applied yet; lowered by the applier
}

func newShared(cfg *Config) *shared {
	s := &shared{
		applied: applier.NewProgress(),
		calls:   make(applier.Calls),
		wakes:   pace.NewSignal(),
		done:    make(chan struct{}),

		ordered:    make(chan struct{}),
		caughtUp:   make(chan struct{}),
		admissions: newAdmissions(cfg.FollowersChanged),
		relayNews:  pace.NewSignal(),
	}
	s.pool = txpool.New(cfg.PoolBytes, s.wakeOutlet)
	s.pool.Linger(cfg.Linger)
	s.graph = graph.NewRecorder(cfg.Self, s.wake)
	s.level.Store(level.First)
	s.verdict.Store(&liveness.Verdict{})
	return s
}

// Host runs one Node after another as the members change. Its methods pass calls on to the
// current Node.
//
// Concurrency: safe for use by many goroutines.
type Host struct {
	*shared
}

// NewHost makes a host. It does nothing before Run.
func NewHost(cfg Config, network Network) (*Host, error) {
	n, err := New(cfg)
	if err != nil {
		return nil, err
	}
	n.network = network
	h := &Host{shared: n.shared}
	h.pool.Pace(h.Quorum)
	return h, nil
}

// Run runs the Node of each list of members in sequence. It returns membership.ErrRemoved when this
// node has been removed and the cluster no longer needs it.
func (h *Host) Run(ctx context.Context, consumer Consumer) error {
	var carrying sync.WaitGroup
	defer carrying.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if h.carrier != nil {
		carrying.Go(func() { h.carrier.Run(ctx) })
	}

	for n := h.Node(); ; h.present.Store(n) {
		if err := n.Run(ctx, nil, consumer); n.next == nil {
			return err
		}
		n = n.next
	}
}

// Node returns the Node of the current list of members.
func (h *Host) Node() *Node { return h.present.Load() }

// Ready reports whether the node can serve clients without restriction. If it cannot, reason
// says why.
func (h *Host) Ready() (ready bool, reason string) { return h.Node().Ready() }

// Stalled reports whether ordering has stopped, either because there is no quorum or permanently
// because of an error.
func (h *Host) Stalled() bool { return h.Node().Stalled() }

// Idle reports whether the node has applied all transactions that it knows of.
func (h *Host) Idle() bool { return h.Node().Idle() }

// Status returns the node's current status.
func (h *Host) Status() Status { return h.Node().Status() }

// Absent returns the members that the node waits for before it starts a new cluster for the first
// time ("founds" it).
func (h *Host) Absent() []int {
	if p := h.Node().driverStatus.Load(); p != nil {
		return p.Absent
	}
	return nil
}

// Found lets the node start the cluster without the members that it waits for, and returns
// those members.
func (h *Host) Found() (without []int, err error) {
	if err := h.Node().role.mayCommand(); err != nil {
		return nil, err
	}
	return h.Node().Found()
}

// LeaveOut records that the operator agrees to raise the machine level without these members.
func (h *Host) LeaveOut(members []int) error {
	if err := h.Node().role.mayCommand(); err != nil {
		return err
	}
	return h.Node().LeaveOut(members)
}

// Confirm waits until the cluster has ordered a command of this node. The error says why that did
// not happen.
func (h *Host) Confirm(ctx context.Context) error {
	if ready, reason := h.Ready(); !ready {
		return errors.New(reason)
	}
	if _, err := h.Node().barrier(ctx); err != nil {
		return errors.New("nothing is being ordered")
	}
	return nil
}

// Backup writes a backup of the cluster. It starts over if the members change while it waits for
// a checkpoint.
func (h *Host) Backup(ctx context.Context, of backup.Source, to io.Writer) error {
	for {
		err := h.Node().Backup(ctx, of, to) // ErrStopped is only returned before anything is written
		if !errors.Is(err, ErrStopped) || pace.Closed(h.done) || !pace.Sleep(ctx, tickEvery) {
			return err
		}
	}
}

// wake makes the loop run another iteration.
func (s *shared) wake() { s.wakes.Raise() }

// wakeOutlet wakes the goroutines that look after the pool.
func (s *shared) wakeOutlet() {
	s.wake()
	if s.relay != nil {
		s.relay.Wake()
	}
}

// Pool returns the pool to which commands are submitted. The Consumer receives their results.
func (s *shared) Pool() *txpool.Pool { return s.pool }

// Graph returns the recorder of the hashgraph as this node sees it.
func (s *shared) Graph() *graph.Recorder { return s.graph }
