package node

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/trace/graph"
)

// boot is what the nodes of one start share. A Node is a member of one list; when the members change, the next one takes over
// the machine and all of this, so that clients notice nothing but a pause.
type boot struct {
	network Network // nil: the Node runs without a Host, and its members cannot change
	pool    *txpool.Pool
	graph   *graph.Recorder
	applied *applier.Progress
	calls   applier.Calls
	wakes   chan struct{} // capacity 1: something happened that the loop should look at
	over    chan struct{} // closed when the last node has stopped

	proof    proof                    // that the cluster orders what this node submits
	level    atomic.Uint64            // of the machine
	deadline atomic.Pointer[deadline] // after the applier's last batch; nil: nothing will fall due
	stale    atomic.Uint64            // own events that went stale
	disputes atomic.Uint64            // votes by which a member disagreed with this node or others
	restored atomic.Bool              // the data on disk has been read

	verdict     atomic.Pointer[liveness.Verdict] // on who does not keep up; never nil
	staleNumber atomic.Uint64                    // 1 + the number of the pool's oldest transaction when an own event last went stale
	probeNumber atomic.Uint64                    // 1 + the number of the last probe

	ticking    atomic.Bool  // a tick of this node is not applied yet; set by the loop, reset by the applier
	suspecting atomic.Int32 // suspicions of this node that are not applied yet; added by the loop, subtracted by the applier
	barriers   atomic.Int32 // barriers that are not applied yet; subtracted by the applier
}

func newBoot(cfg *Config) *boot {
	b := &boot{applied: applier.NewProgress(), calls: make(applier.Calls), wakes: make(chan struct{}, 1), over: make(chan struct{})}
	b.pool = txpool.New(cfg.PoolBytes, b.wake)
	b.graph = graph.NewRecorder(cfg.Self, b.wake)
	b.level.Store(level.First)
	b.verdict.Store(&liveness.Verdict{})
	return b
}

// Host runs one Node after the other as the members change. Its methods are those of the present one.
//
// Concurrency: safe for use by many goroutines.
type Host struct {
	*boot
	present atomic.Pointer[Node]
}

// NewHost makes a host. It does nothing before Run.
func NewHost(cfg Config, network Network) (*Host, error) {
	n, err := New(cfg)
	if err != nil {
		return nil, err
	}
	n.network = network
	h := &Host{boot: n.boot}
	h.present.Store(n)
	return h, nil
}

// Run is Node.Run for all lists of members. It returns membership.ErrRemoved when the cluster needs this node no more.
func (h *Host) Run(ctx context.Context, consumer Consumer) error {
	for n := h.Node(); ; h.present.Store(n) {
		if err := n.Run(ctx, nil, consumer); n.next == nil {
			return err
		}
		n = n.next
	}
}

// Node returns the node of the present list.
func (h *Host) Node() *Node { return h.present.Load() }

// Ready is Node.Ready.
func (h *Host) Ready() (ready bool, reason string) { return h.Node().Ready() }

// Stalled is Node.Stalled.
func (h *Host) Stalled() bool { return h.Node().Stalled() }

// Idle is Node.Idle.
func (h *Host) Idle() bool { return h.Node().Idle() }

// Status is Node.Status.
func (h *Host) Status() Status { return h.Node().Status() }

// SystemTime is Node.SystemTime.
func (h *Host) SystemTime(at int64) time.Time { return h.Node().SystemTime(at) }

// Absent is Node.Absent.
func (h *Host) Absent() []int { return h.Node().Absent() }

// Found is Node.Found.
func (h *Host) Found() (without []int, err error) { return h.Node().Found() }

// LeaveOut is Node.LeaveOut.
func (h *Host) LeaveOut(members []int) error { return h.Node().LeaveOut(members) }

// Drain is Node.Drain.
func (h *Host) Drain(ctx context.Context) { h.Node().Drain(ctx) }

// Confirm returns nil once the cluster has ordered a command of this node, or why it does not.
func (h *Host) Confirm(ctx context.Context) error {
	if ready, reason := h.Ready(); !ready {
		return errors.New(reason)
	}
	if _, err := h.Node().barrier(ctx); err != nil {
		return errors.New("nothing is being ordered")
	}
	return nil
}

// Backup is Node.Backup. It begins again if the members change while it waits for a checkpoint.
func (h *Host) Backup(ctx context.Context, of backup.Source, to io.Writer) error {
	for {
		err := h.Node().Backup(ctx, of, to) // ErrStopped comes only before anything is written
		if !errors.Is(err, ErrStopped) || closed(h.over) || !rest(ctx, nudgeEvery) {
			return err
		}
	}
}
