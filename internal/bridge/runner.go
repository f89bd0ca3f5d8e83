package bridge

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// runner represents one configuration of a bridge on this node, whether the node owns the bridge
// or not.
type runner struct {
	bridges *Bridges
	cfg     *Config
	spec    command.BridgeSpec
	plan    *spec.Plan // nil if this node cannot read the configuration
	log     *zap.Logger
	stop    context.CancelFunc
	done    chan struct{} // closed when run has returned

	owner    atomic.Pointer[owner] // nil unless this node owns the bridge
	unfit    problem               // why this node cannot run the bridge
	refusing atomic.Bool           // publishers are refused because the backlog is at its limit
	halfFull atomic.Bool           // the backlog exceeds half of its limit
	skipped  atomic.Uint64         // messages skipped for that reason, until watchBacklog reports them
	keptFrom atomic.Uint64         // this node has released the backlog before this index
	secrets  secretsReport
	crashes  crashes

	sessionLoss atomic.Pointer[sessionLoss] // the latest, or nil

	sent, received, retried, refused, expired atomic.Uint64
}

func (b *Bridges) newRunner(s *bridges.Bridge) *runner {
	r := &runner{
		bridges: b,
		cfg:     &b.cfg,
		spec:    s.BridgeSpec,
		log:     b.cfg.Log.With(zap.String("bridge", s.Name)),
		done:    make(chan struct{}),
	}
	var err error
	r.plan, err = spec.Of(&r.spec)
	r.reportFit(err)
	return r
}

func (r *runner) state() *bridges.Bridge { return r.bridges.state(r.spec.Name) }

// steer submits a command about this bridge, and reports whether it has taken effect.
func (r *runner) steer(ctx context.Context, cmd command.SteerBridge) bool {
	if !r.bridges.administers() {
		return false
	}

	cmd.Name = r.spec.Name
	outcome, _ := r.bridges.order(ctx, &cmd) // fails when ctx ends, or the rules have just changed
	return outcome == effect.Applied
}

// run claims the bridge for this node whenever no node owns it, until ctx ends. The context `alive`
// outlives ctx and ends when the node stops ordering commands, so that an owner can still give the
// bridge up after ctx has ended.
func (r *runner) run(ctx, alive context.Context) {
	defer close(r.done)
	if !await(ctx, r.bridges.ready) { // until then the node may be replaying old states from its log
		return
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	if r.plan != nil {
		r.plan.LogWarnings(r.cfg.Topics, r.cfg.Log)
		watching.Go(func() { r.supervise(ctx, r.watchBacklog) })
		watching.Go(func() { r.supervise(ctx, r.watchGaps) })
		watching.Go(func() { r.supervise(ctx, r.watchSecrets) })
	}
	r.supervise(ctx, func(ctx context.Context) { r.claimWhenFree(ctx, alive) })
}

func (r *runner) claimWhenFree(ctx, alive context.Context) {
	for checked := (time.Time{}); pace.Sleep(ctx, tick); {
		if r.plan != nil && time.Since(checked) > time.Second {
			r.reportFit(r.checkFit())
			checked = time.Now()
		}
		switch s := r.state(); {
		case !r.bridges.administers():
		case s.OwnedBy(r.cfg.Members.Self()): // an earlier runner of this node claimed the bridge and then stopped
			r.steer(ctx, command.SteerBridge{Action: command.Yield, Term: s.Term})
		case s.Term == 0 && r.unfit.get() == "" && r.bridges.ready() && pace.Sleep(ctx, r.claimDelay()):
			r.claim(ctx, alive)
		}
	}
}

// checkFit returns why this node cannot run the bridge, or nil. A later gap is no reason once this
// node has given up fetching it. A node that is no administrator needs no secrets, and reports only
// that it loses the backlog.
func (r *runner) checkFit() error {
	s := r.state()
	if !r.bridges.administers() {
		if s.Sends && s.Term == 0 && r.keptFrom.Load() > s.Position {
			return errNoAdministrator
		}
		return nil
	}

	if s.Sends && (r.cfg.History.Fetching(s.Position) || r.available(s.Position) > s.Position) &&
		r.state().Position == s.Position {
		return errNoStream
	}
	_, err := r.plan.Load(r.cfg.Loader, r.cfg.Cluster, r.cfg.SecretsDir, nil)
	return err
}

var (
	errNoStream        = errors.New("this node's history lacks the stream at the bridge's position")
	errNoAdministrator = errors.New("no administrator runs the bridge, and its full backlog loses the oldest messages")
)

// reportFit records why this node cannot run the bridge; nil means that it can.
func (r *runner) reportFit(err error) {
	ended := "this node can take the bridge now"
	if !r.bridges.administers() {
		ended = "this node leaves the bridge to the administrators"
	}
	r.unfit.set(err, r.log, "this node cannot take the bridge", ended)
}

// claimDelay returns how long this node waits before it claims the bridge. It varies by node and
// bridge, to spread bridges over nodes.
func (r *runner) claimDelay() time.Duration {
	members := r.cfg.Members.Numbers()
	rank := crc32.ChecksumIEEE([]byte(r.spec.Name)) + uint32(slices.Index(members, r.cfg.Members.Self()))
	return 2 * tick * time.Duration(rank%uint32(len(members)))
}

// claim tries to make this node the bridge's owner. If that succeeds, it runs the bridge until the
// node gives it up or loses it.
func (r *runner) claim(ctx, alive context.Context) {
	s, submitted := r.state(), time.Now()
	if s.Term != 0 || r.checkFit() != nil ||
		!r.steer(ctx, command.SteerBridge{Action: command.Claim, Index: s.Position}) {
		return
	}
	s = r.state()
	if !s.OwnedBy(r.cfg.Members.Self()) || s.Config != r.spec.Config {
		return
	}
	r.log.Info("this node runs the bridge", zap.Uint64("place", s.Position))
	o := r.newOwner(s, submitted)
	r.owner.Store(o)
	defer r.owner.Store(nil) // also after a panic
	err := o.run(ctx, alive)
	r.owner.Store(nil)
	r.log.Info("this node no longer runs the bridge", zap.Error(err))

	pause := time.Second // let another node claim the bridge first
	if errors.Is(err, errCrashed) {
		pause = r.crashes.pause()
	}
	pace.Sleep(ctx, pause)
}
