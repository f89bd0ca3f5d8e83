package bridge

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/replica"
)

// runner stands for one configuration of a bridge on this node, whether the node owns the bridge or not.
type runner struct {
	bridges *Bridges
	cfg     *Config
	spec    replica.BridgeSpec
	plan    *spec.Plan // nil if this node cannot read the configuration
	log     *zap.Logger
	stop    context.CancelFunc
	done    chan struct{} // closed when run has returned

	owner    atomic.Pointer[owner] // nil unless this node owns the bridge
	unfit    trouble               // why this node does not take the bridge
	refusing atomic.Bool           // publishers are refused because the backlog is at its limit

	sent, received, retried, refused, expired atomic.Uint64
}

func (b *Bridges) newRunner(s *replica.Bridge) *runner {
	r := &runner{bridges: b, cfg: &b.cfg, spec: s.BridgeSpec, log: b.cfg.Log.With(zap.String("bridge", s.Name)), done: make(chan struct{})}
	var err error
	r.plan, err = spec.Of(&r.spec)
	r.judge(err)
	return r
}

func (r *runner) state() *replica.Bridge { return r.bridges.state(r.spec.Name) }

// steer orders an action on the bridge, and reports whether it has taken effect.
func (r *runner) steer(ctx context.Context, cmd replica.SteerBridge) bool {
	cmd.Name = r.spec.Name
	outcome, _ := r.bridges.order(ctx, &cmd) // fails only when ctx ends
	return outcome == replica.Applied
}

// run claims the bridge whenever it is free, until ctx ends. The node goes on ordering until alive ends.
func (r *runner) run(ctx, alive context.Context) {
	defer close(r.done)
	if !await(ctx, r.bridges.ready) { // until then the state may be one that the log replays
		return
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	if r.plan != nil {
		watching.Go(func() { r.watchBacklog(ctx) })
		watching.Go(func() { r.watchGaps(ctx) })
	}
	for checked := (time.Time{}); sleep(ctx, tick); {
		if r.plan != nil && time.Since(checked) > time.Second {
			r.judge(r.fitness())
			checked = time.Now()
		}
		switch s := r.state(); {
		case s.OwnedBy(r.cfg.Members.Self()): // by a claim that was ordered after its runner had stopped
			r.steer(ctx, replica.SteerBridge{Action: replica.Yield, Term: s.Term})
		case s.Term == 0 && r.unfit.get() == "" && r.bridges.ready() && sleep(ctx, r.precedence()):
			r.claim(ctx, alive)
		}
	}
}

// fitness returns why this node cannot run the bridge, or nil.
func (r *runner) fitness() error {
	if s := r.state(); s.Sends && !r.cfg.History.Has(s.Place) && r.state().Place == s.Place {
		return errNoStream
	}
	_, err := r.plan.Load(r.cfg.Cluster, r.cfg.SecretsDir, nil)
	return err
}

var errNoStream = errors.New("it lacks the stream from the bridge's place on")

// judge records whether this node can run the bridge.
func (r *runner) judge(err error) {
	switch {
	case !r.unfit.set(err):
	case err != nil:
		r.log.Warn("this node cannot take the bridge", zap.Error(err))
	default:
		r.log.Info("this node can take the bridge now")
	}
}

// precedence returns how long this node lets others claim first. It depends on the name, so that bridges spread over the nodes.
func (r *runner) precedence() time.Duration {
	members := r.cfg.Members.Numbers()
	rank := crc32.ChecksumIEEE([]byte(r.spec.Name)) + uint32(slices.Index(members, r.cfg.Members.Self()))
	return 2 * tick * time.Duration(rank%uint32(len(members)))
}

// claim tries to take the bridge, and runs it for a term if that succeeds.
func (r *runner) claim(ctx, alive context.Context) {
	s, submitted := r.state(), time.Now()
	if s.Term != 0 || r.fitness() != nil || !r.steer(ctx, replica.SteerBridge{Action: replica.Claim, Index: s.Place}) {
		return
	}
	if s = r.state(); !s.OwnedBy(r.cfg.Members.Self()) || s.Config != r.spec.Config {
		return
	}
	r.log.Info("this node runs the bridge", zap.Uint64("place", s.Place))
	o := r.newOwner(s, submitted)
	r.owner.Store(o)
	err := o.run(ctx, alive)
	r.owner.Store(nil)
	r.log.Info("this node no longer runs the bridge", zap.Error(err))
	sleep(ctx, time.Second) // another node may do better
}

// trouble is the text of an error that lasts. It is safe for concurrent use.
type trouble struct{ text atomic.Value }

func (t *trouble) get() string {
	text, _ := t.text.Load().(string)
	return text
}

// set reports whether the trouble has begun or ended.
func (t *trouble) set(err error) (turned bool) {
	text := ""
	if err != nil {
		text = printable(err.Error())
	}
	old, _ := t.text.Swap(text).(string)
	return (old == "") != (text == "")
}

// printable makes what another system has said fit for a terminal and for an MQTT property.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, fmt.Sprintf("%.400s", text))
}
