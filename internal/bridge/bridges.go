// Package bridge runs the cluster's bridges on one node (docs/bridges.md).
//
// The replicated state lists the bridges, with each one's owner node and its position in the
// stream. Every member has a runner for every bridge, which claims the bridge if it has no owner
// (runner.go) and enforces the backlog limit (limit.go). A successful claim creates an owner, which
// lives until the node gives the bridge up. It renews its lease, stays connected (owner.go), and
// moves messages:
//
//	out: history → read.go → window.go → send.go → connector
//	in:  connector → inbox.go, retained.go → the ordered stream
//
// A message that cannot be delivered becomes a dead letter, which is retained below
// $foxmq/refused/ (deadletter.go) until an operator sends it again (resend.go). suspect.go finds
// out whether a message or an outage causes a failure. status.go and problems.go report to
// operators, and operator.go has their commands. expiry.go skips messages that are too old.
// confirmed.go and rewind*.go send again what a remote system has lost. crash.go restarts a bridge
// after a panic.
//
// admit.go refuses clients' messages that loop, or would add to a full backlog. On a follower, that
// is all that this package does.
//
// Under trust.toml, only the runners of administrators submit commands. The others keep the backlog
// up to its limit, for an administrator that has missed it.
//
// Package spec reads the configuration, and package connector is the interface to the
// remote systems. Package builtin has the Config.Loader that links their clients.
//
// # Concurrency
//
// The methods of Bridges may be called from any goroutine. Observe is called by the goroutine that
// applies the stream, so it never waits.
//
// For its term, an owner has one goroutine each to renew the lease, to watch the dead letters, and
// to connect and send. If the bridge sends, two more read the history and count the backlog.
// owner.run waits for them all. A connection adds one that watches the secrets, and one that
// receives if that is needed.
package bridge

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Config connects the bridges to their node.
type Config struct {
	Topics topic.Settings // for warnings about rules without effect

	Cluster     string // identifies the cluster to remote systems
	SecretsDir  string
	NodeTimeout time.Duration

	Loader  connector.Loader
	Stream  Stream
	Node    Node
	History *history.Store
	Members *rpc.Members
	Losses  *loss.Ledger
	Log     *zap.Logger

	// Started is the time before the node read its log, if possible by the clock of its previous run.
	// Only a lone node sets it.
	Started time.Time

	// Sync, if set, makes imported messages survive a power loss before they are acknowledged.
	Sync func() error

	// Passer, if set, gets the messages at QoS 0 that would have to wait.
	Passer Passer

	// ShortOfMemory reports whether imports must pause; nil means no.
	ShortOfMemory func() bool

	// RefusingChanged, if set, is called when the result of Bridges.Refusing may have changed.
	RefusingChanged func()
	// MembersRefuse reports, without waiting, whether more than f members refuse a bridge's topics.
	// It is set only on a follower, which then runs no bridge and keeps no backlog.
	MembersRefuse func(bridge string) bool
}

// Stream submits commands to the ordered stream.
type Stream interface {
	// Order submits commands in the given order, and returns their outcomes when all have been
	// applied on this node.
	Order(ctx context.Context, from fair.Key, commands ...command.Command) ([]effect.Outcome, error)
	// Check returns an error if the node's limits would refuse the message from a client.
	Check(*command.Message) error
	// Arrival returns command.Import.Arrived for a message that this node has had for the given time.
	Arrival(ago time.Duration) int64
	// Age returns how long ago a steady time was, whatever this node's wall clock shows.
	Age(ordered time.Time) time.Duration
}

// Node is the node that applies the stream.
type Node interface {
	Do(func(*replica.Machine)) error
	Ready() (ready bool, reason string)
}

// Bridges runs the cluster's bridges on one node.
type Bridges struct {
	cfg     Config
	status  *rpc.Question[statusRequest, []Status]
	view    atomic.Pointer[bridges.View]
	changed pace.Signal               // raised when this node's copy of the bridges' replicated state has changed
	runners atomic.Pointer[[]*runner] // sorted by name
	gates   atomic.Pointer[[]*gate]   // sorted by name
	leave   pace.Signal
	left    chan struct{} // closed when Run has returned

	trust    atomic.Pointer[replica.Trust]
	restored atomic.Int64  // Restore.Noted of the cluster's last restore
	keptFrom atomic.Uint64 // no bridge needs the history before this index; see releaseOldest
	rewinds  rewindHolds
	atLimit  map[string]atLimit // by the bridge's name; only Observe uses it

	created     time.Time     // Config.Started on the steady clock
	incarnation uint64        // this node's latest in the stream; only Observe uses it
	beforeStart atomic.Uint64 // the last index before that incarnation
}

// New returns bridges that do nothing before Run.
func New(cfg Config) *Bridges {
	if cfg.RefusingChanged == nil {
		cfg.RefusingChanged = func() {}
	}

	b := &Bridges{cfg: cfg, changed: pace.NewSignal(), leave: pace.NewSignal(), left: make(chan struct{})}
	b.view.Store(&bridges.View{})
	b.runners.Store(new([]*runner))
	b.gates.Store(new([]*gate))
	b.created = time.Now()
	b.status = rpc.Define(cfg.Members, "bridges", func(_ context.Context, q *statusRequest) ([]Status, error) {
		return b.statusFrom(q.From), nil
	})
	return b
}

// Observe is called with the state machine after each transaction. It returns the first stream
// index that a bridge still needs from this node, or 0.
func (b *Bridges) Observe(m *replica.Machine) uint64 {
	b.noteStart(m)
	if noted := m.Corrections().LastRestore().Noted; noted != b.restored.Load() {
		b.restored.Store(noted)
	}
	if trust := m.Trust(); trust != b.trust.Load() {
		b.trust.Store(trust)
	}

	view := m.Bridges()
	if view != b.view.Load() {
		b.view.Store(view)
		b.changed.Raise()
		b.promiseBacklogs(view)
	}

	if b.follows() || view.Held == 0 {
		return 0
	}
	held := max(view.Held, b.keptFrom.Load())
	return min(held, cmp.Or(b.rewinds.first.Load(), held))
}

// administers reports whether trust.toml lets this node run and steer bridges.
func (b *Bridges) administers() bool {
	trust := b.trust.Load()
	return !trust.Enforced() || trust.IsAdministrator(b.cfg.Members.Self())
}

func (b *Bridges) follows() bool { return b.cfg.MembersRefuse != nil }

// Run keeps a gate, and on a member a runner, for each bridge until Leave is called or ctx ends.
func (b *Bridges) Run(ctx context.Context) {
	defer close(b.left)
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-b.changed:
			if b.follows() {
				b.gates.Store(new(container.Map(b.view.Load().All, b.reportedGate)))
			} else {
				b.reconcile(ctx, &running)
			}
		case <-b.leave:
			for _, r := range *b.runners.Load() {
				r.stop()
			}
			return
		case <-ctx.Done():
			return
		}
	}
}

// Leave gives up this node's bridges, so that other nodes take over at once and send no duplicates.
// It waits for Run to return.
func (b *Bridges) Leave() {
	b.leave.Raise()
	<-b.left
}

// reconcile starts and stops runners so that there is one for each bridge in the replicated state.
func (b *Bridges) reconcile(ctx context.Context, running *sync.WaitGroup) {
	old := map[string]*runner{}
	for _, r := range *b.runners.Load() {
		old[r.spec.Name] = r
	}
	var next []*runner
	for _, s := range b.view.Load().All {
		previous := old[s.Name]
		if previous != nil && previous.spec.Config == s.Config {
			delete(old, s.Name)
			next = append(next, previous)
			continue
		}
		r := b.newRunner(&s)
		working, stop := context.WithCancel(ctx)
		r.stop, next = stop, append(next, r)
		running.Go(func() {
			if previous != nil {
				<-previous.done
			}
			r.run(working, ctx)
		})
	}

	// The state changes with each stored position, and the runners seldom do.
	previous := b.runners.Swap(&next)
	if !slices.Equal(*previous, next) {
		b.gates.Store(new(container.Map(next, (*runner).gate)))
		b.cfg.RefusingChanged()
	}
	for _, r := range old {
		r.stop()
	}
}

// state returns the replicated state of a bridge, or an empty state, whose Name is "", if there is
// no such bridge.
func (b *Bridges) state(name string) *bridges.Bridge {
	all := b.view.Load().All
	i, ok := slices.BinarySearchFunc(all, name, func(s bridges.Bridge, name string) int {
		return strings.Compare(s.Name, name)
	})
	if ok {
		return &all[i]
	}
	return &bridges.Bridge{}
}

// order submits one command and waits until it is applied. The command does not queue behind the
// messages of clients or bridges.
func (b *Bridges) order(ctx context.Context, cmd command.Command) (effect.Outcome, error) {
	outcomes, err := b.cfg.Stream.Order(ctx, fair.Key{}, cmd)
	if err != nil {
		return 0, err
	}
	return outcomes[0], nil
}

func (b *Bridges) ready() bool {
	ready, _ := b.cfg.Node.Ready()
	return ready
}

const (
	// tick is how often a bridge's state is polled, and how often a busy owner stores its position.
	tick = 50 * time.Millisecond
	// grace is how long a stopping owner waits for batches in flight.
	grace = 2 * time.Second
)

// await polls until a condition holds. It returns false if ctx has ended.
func await(ctx context.Context, holds func() bool) bool {
	for ctx.Err() == nil && !holds() {
		pace.Sleep(ctx, tick)
	}
	return ctx.Err() == nil
}

// withGrace returns a context that ends when parent ends, or one grace period after ctx has ended.
func withGrace(ctx, parent context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(parent)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return later, func() { stop(); cancel() }
}
