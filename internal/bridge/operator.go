package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Errors of an operator's commands.
var (
	ErrLevel   = errors.New("bridges need machine level 6; `foxmq level` says which nodes hold the cluster back")
	ErrUnknown = errors.New("there is no such bridge; `foxmq bridge list` has their names")
	ErrRemoves = errors.New("the file lacks bridges of the cluster, which would be removed and lose their positions")
	ErrSkip    = errors.New("nothing skipped")
	ErrMemory  = errors.New("the cluster has no memory or disk space for more data of bridges; see `foxmq limits`")

	ErrKeyLevel = errors.New("`foxmq level` says which nodes hold the cluster back")
)

// Applied lists the names of the bridges that Apply has added, changed, left unchanged or removed.
type Applied struct {
	Added     []string `json:"added"`
	Changed   []string `json:"changed"`
	Unchanged []string `json:"unchanged"`
	Removed   []string `json:"removed"`
	Warnings  []string `json:"warnings,omitempty" jsonschema:"for each bridge, up to ten rules without effect, and why this node cannot run it"`
}

// Apply replaces the cluster's bridges with the given ones. It fails if that would remove a bridge,
// unless remove is set.
func (b *Bridges) Apply(ctx context.Context, plans []*spec.Plan, remove bool) (Applied, error) {
	if err := b.catchUp(ctx); err != nil {
		return Applied{}, err
	}
	if err := b.checkKeys(plans); err != nil {
		return Applied{}, err
	}

	a := Applied{Added: []string{}, Changed: []string{}, Unchanged: []string{}, Removed: []string{}}
	cmd := &command.SetBridges{}
	for _, p := range plans {
		switch cmd.Specs = append(cmd.Specs, p.Spec); b.state(p.Name).Config {
		case "":
			a.Added = append(a.Added, p.Name)
		case p.Spec.Config:
			a.Unchanged = append(a.Unchanged, p.Name)
		default:
			a.Changed = append(a.Changed, p.Name)
		}
	}
	for _, s := range b.view.Load().All {
		if !slices.ContainsFunc(plans, func(p *spec.Plan) bool { return p.Name == s.Name }) {
			a.Removed = append(a.Removed, s.Name)
		}
	}
	if len(a.Removed) > 0 && !remove {
		return Applied{}, fmt.Errorf("%w: %s; add them, or allow that with --remove",
			ErrRemoves, strings.Join(a.Removed, ", "))
	}

	outcome, err := b.order(ctx, cmd)
	if outcome == effect.Full {
		return Applied{}, ErrMemory
	}
	if err != nil {
		return a, err
	}

	// Collect the warnings after ordering: they read certificates, which on a slow machine could use
	// up the command's deadline.
	for _, p := range plans {
		for _, warning := range b.warnings(p) {
			a.Warnings = append(a.Warnings, "bridge "+p.Name+": "+warning)
		}
	}
	return a, nil
}

// warnings returns a bridge's rules without effect, and why this node cannot run it, as for a missing
// secret. That is no error, since other nodes may have the secret, or it may be copied later.
func (b *Bridges) warnings(p *spec.Plan) []string {
	warnings := p.Warnings(b.cfg.Topics)
	if _, err := p.Load(b.cfg.Loader, b.cfg.Cluster, b.cfg.SecretsDir, nil); err != nil {
		warnings = append(warnings, "this node cannot run it: "+printable(err.Error()))
	}
	return warnings
}

// checkKeys refuses bridges that a member with an earlier release could not take over.
func (b *Bridges) checkKeys(plans []*spec.Plan) error {
	var at uint64
	if err := b.cfg.Node.Do(func(m *replica.Machine) { at = m.Level() }); err != nil {
		return err
	}

	for _, p := range plans {
		if key, needs := p.NewestKey(); at < needs {
			return fmt.Errorf("bridge %q: %s needs machine level %d; %w", p.Name, key, needs, ErrKeyLevel)
		}
	}
	return nil
}

// catchUp waits until this node has applied everything ordered before the call. It fails if the
// machine level is too low for bridges.
func (b *Bridges) catchUp(ctx context.Context) error {
	supported := false
	_, err := b.order(ctx, &command.Tick{})
	if err == nil {
		err = b.cfg.Node.Do(func(m *replica.Machine) { supported = m.Level() >= level.Bridges })
	}
	if err == nil && !supported {
		return ErrLevel
	}
	return err
}

// Config returns the cluster's bridges as a bridges.toml.
func (b *Bridges) Config() string {
	tables := container.Map(b.view.Load().All, func(s bridges.Bridge) string { return s.Config })
	return strings.Join(tables, "\n")
}

func (b *Bridges) lookUp(ctx context.Context, name string) (*bridges.Bridge, error) {
	if err := b.catchUp(ctx); err != nil {
		return nil, err
	}
	if s := b.state(name); s.Name != "" {
		return s, nil
	}
	return nil, ErrUnknown
}

// Steer submits command.Pause, Resume or Discard for a bridge to the ordered stream.
func (b *Bridges) Steer(ctx context.Context, name string, action command.BridgeAction) error {
	_, err := b.lookUp(ctx, name)
	if err == nil {
		_, err = b.order(ctx, &command.SteerBridge{Name: name, Action: action})
	}
	return err
}

// Special values for the argument `to` of Skip.
const (
	PastOldest uint64 = 0              // just after the oldest message that waits to be sent
	PastAll    uint64 = math.MaxUint64 // the end of the stream
)

// Skip makes a bridge continue at a later index, and returns the skipped range.
func (b *Bridges) Skip(ctx context.Context, name string, to uint64) (Loss, error) {
	s, err := b.lookUp(ctx, name)
	switch end := b.cfg.History.Last() + 1; {
	case err != nil:
	case !s.Sends:
		err = fmt.Errorf("%w: the bridge only receives", ErrSkip)
	case to == PastOldest:
		to, err = b.pastOldest(ctx, s)
	case to > end && to != PastAll:
		err = fmt.Errorf("%w: the stream ends before index %d", ErrSkip, end)
	}
	if err != nil {
		return Loss{}, err
	}
	outcome, err := b.order(ctx, &command.SteerBridge{
		Name:   name,
		Action: command.Skip,
		Index:  to,
		Cause:  command.ByOperator,
	})
	after := b.state(name)
	if err != nil || outcome != effect.Applied || after.Lost == 0 {
		return Loss{}, cmp.Or(err, fmt.Errorf("%w: the bridge is already at index %d", ErrSkip, after.Position))
	}
	loss := lossOf(after.Losses[len(after.Losses)-1])
	loss.First = max(loss.First, s.Position)
	return loss, nil
}

func (b *Bridges) pastOldest(ctx context.Context, s *bridges.Bridge) (uint64, error) {
	answer, _ := b.status.One(ctx, s.Owner, &statusRequest{}) // without an answer, the status is zero
	switch status := find(answer, s.Name); {
	case !status.Running:
		return 0, fmt.Errorf("%w: the bridge has no owner that reports its oldest unsent message; give an index",
			ErrSkip)
	case status.Oldest == 0:
		return 0, fmt.Errorf("%w: no message waits", ErrSkip)
	default:
		return status.Oldest + 1, nil
	}
}
