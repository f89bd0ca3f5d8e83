package drain

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// loadTimeout is how long a rebalance waits for the other nodes' loads.
	loadTimeout = 3 * time.Second
	// returnWait is how long after the last client a rebalance counts those that came back.
	returnWait = 5 * time.Second
)

// These errors say why a rebalance cannot start.
var (
	ErrRunning  = errors.New("a rebalance is running already; wait for it, or end it with foxmq rebalance --stop")
	ErrNotReady = errors.New("a rebalance needs a node that is ready and has a quorum")
)

// Pass is one walk over a node's clients; see broker.Pass.
type Pass interface {
	LimitTo(hasTarget func(broker.Candidate) bool)
	Count() (movable, spared int)
	Shed(most int, redirect broker.Redirect) (sent int, err error)
	Returned() int
}

// Request says how to rebalance.
type Request struct {
	Rate   int  `query:"rate" default:"100" from:"1" to:"1000000" jsonschema:"how many clients are disconnected each second"`
	All    bool `query:"all" jsonschema:"also move clients with a will, or with subscriptions in a clean session"`
	DryRun bool `query:"dry_run" jsonschema:"only answer with the plan"`
}

// Rebalance describes the plan and the progress of a rebalance.
type Rebalance struct {
	Running  bool   `json:"running"`
	Nodes    int    `json:"nodes" jsonschema:"how many nodes were ready at the start, this one included; 0: there was no rebalance yet"`
	Clients  int    `json:"clients" jsonschema:"how many clients this node had"`
	Mean     int    `json:"mean" jsonschema:"the mean number of clients of the ready nodes, rounded up"`
	Spared   int    `json:"spared" jsonschema:"how many of this node's clients must stay"`
	NoTarget int    `json:"no_target,omitzero" jsonschema:"how many of those no emptier node can serve"`
	Planned  int    `json:"planned" jsonschema:"how many are to move: those above the mean, if they need not stay and other nodes have room"`
	Sent     int    `json:"sent" jsonschema:"how many have been disconnected"`
	Returned int    `json:"returned" jsonschema:"how many of those had come back to this node 5 s after the last one left"`
	Problem  string `json:"problem,omitzero" jsonschema:"why the rebalance ended early"`
}

// Rebalancer sends the clients that a node has above the mean to emptier nodes. It makes one pass
// and refuses nobody, so a client that knows only this node is disconnected once at most.
type Rebalancer struct {
	node Node
	jobs chan *job // from Start to Run; capacity 1

	mu   sync.Mutex
	last Rebalance          // guarded by mu
	stop context.CancelFunc // ends the last job; guarded by mu
}

// job is a rebalance that is planned.
type job struct {
	Rebalance
	rate    int
	pass    Pass
	targets targets
	wanted  context.Context // ends when the rebalance is to stop
}

// NewRebalancer returns a Rebalancer. It moves no client before Run.
func NewRebalancer(n Node) *Rebalancer {
	return &Rebalancer{node: n, jobs: make(chan *job, 1), stop: func() {}}
}

// Start plans a rebalance, starts it unless it is a dry run, and returns the plan.
func (r *Rebalancer) Start(ctx context.Context, q Request) (Rebalance, error) {
	j, err := r.plan(ctx, q)
	if err != nil {
		return Rebalance{}, err
	}
	if q.DryRun {
		return j.Rebalance, nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.Running {
		return Rebalance{}, ErrRunning
	}
	j.Running = j.Planned > 0
	r.last = j.Rebalance
	if j.Running {
		j.wanted, r.stop = context.WithCancel(context.Background())
		r.jobs <- j
	}
	return r.last, nil
}

// plan finds out how many clients are to move, and where.
func (r *Rebalancer) plan(ctx context.Context, q Request) (*job, error) {
	if err := r.checkReady(); err != nil {
		return nil, err
	}

	// A node that was cut off a moment ago still calls itself ready.
	confirming, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if err := r.node.Confirm(confirming); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotReady, err)
	}

	asking, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	others := readyOnes(r.node.Others(asking))
	own := r.node.Load()
	mean := meanOf(append(others, own))

	pass, err := r.node.NewPass(q.All)
	if err != nil {
		return nil, err
	}
	_, tied := pass.Count()
	emptier, room := targetsBelow(mean, &own, others)
	if len(emptier.nodes) > 0 {
		pass.LimitTo(func(c broker.Candidate) bool { return emptier.find(c) >= 0 })
	}
	movable, spared := pass.Count()
	excess := max(own.Connections-mean, 0)

	plan := Rebalance{
		Nodes:    len(others) + 1,
		Clients:  int(own.Connections),
		Mean:     int(mean),
		Spared:   spared,
		NoTarget: spared - tied,
		Planned:  int(min(excess, room, int64(movable))),
	}
	return &job{Rebalance: plan, rate: q.Rate, pass: pass, targets: emptier}, nil
}

func (r *Rebalancer) checkReady() error {
	if ready, reason := r.node.Ready(); !ready {
		return fmt.Errorf("%w: %s", ErrNotReady, reason)
	}
	return nil
}

// Stop ends the rebalance that is running, if any.
func (r *Rebalancer) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
}

// Progress returns the state of the last rebalance.
func (r *Rebalancer) Progress() Rebalance {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

func (r *Rebalancer) report(j *job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = j.Rebalance
}

// Run carries out the rebalances that are started, until ctx ends.
func (r *Rebalancer) Run(ctx context.Context) {
	for {
		select {
		case j := <-r.jobs:
			r.carryOut(ctx, j)
		case <-ctx.Done():
			return
		}
	}
}

func (r *Rebalancer) carryOut(ctx context.Context, j *job) {
	defer context.AfterFunc(ctx, r.Stop)()

	err := r.shed(j)
	if err != nil {
		j.Problem = err.Error()
	} else {
		pace.Sleep(j.wanted, returnWait)
	}

	j.Returned = j.pass.Returned()
	j.Running = false
	r.report(j)
	r.node.Log.Info("rebalance ended", zap.Int("sent", j.Sent), zap.Int("returned", j.Returned), zap.Error(err))
}

// shed sends the planned clients away, some each second.
func (r *Rebalancer) shed(j *job) error {
	for {
		if err := r.checkReady(); err != nil {
			return err
		}

		most := min(j.rate, j.Planned-j.Sent)
		sent, err := j.pass.Shed(most, j.targets.next)
		j.Sent += sent
		r.report(j)
		if err != nil || sent < most || j.Sent == j.Planned {
			return err
		}

		if !pace.Sleep(j.wanted, time.Second) {
			return errors.New("it was stopped")
		}
	}
}
