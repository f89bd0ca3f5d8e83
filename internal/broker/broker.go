package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/broker/ban"
	"github.com/foxmq/foxmq/internal/broker/hookcall"
	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/broker/streamclock"
	"github.com/foxmq/foxmq/internal/broker/throttle"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/recycle"
)

// Broker serves MQTT clients. See the package comment.
type Broker struct {
	config     Fixed
	limits     atomic.Pointer[Limits] // see SetLimits
	refusals   *zap.Logger            // logs refusals, with a rate limit
	counters   counters
	losses     loss.Ledger
	bans       *ban.Table
	started    time.Time        // when the broker was created
	stopwatch  *clock.Stopwatch // see elapsed
	numbers    atomic.Uint64
	quit       context.Context // ends when the broker stops
	cancel     context.CancelFunc
	userQuotas *quota.Users
	overdrafts quota.Overdrafts
	shares     *quota.Ledger
	queued     queueTotal
	unordered  unorderedTopics
	shortage   shortage
	throttle   throttle.Throttle // limits the processor time of clients that read the history
	checking   chan struct{}     // capacity 1; full while recalled messages are compared with the history
	turns      *fair.Turns       // limits how many readers handle packets at a time
	departures *netio.Departures // paces the clients that leave
	releases   *netio.Departures // the departures of clients with claims, which must not wait behind the others
	arrivals   *netio.Arrivals
	goroutines *recycle.Goroutines // for writers and helpers
	calls      *hookcall.Watcher
	proof      claimProof
	lastOwn    atomic.Int64 // when a transaction of this node was last applied, on the clock of elapsed
	emqxLogged sync.Map     // the prefixes that client.speaksEMQX has logged

	mosquitto *mosquittoStats // nil without Fixed.MosquittoStatistics

	stuck sync.Map // the StuckClient for each *client that is stuck

	ineffective logging.Seldom // limits the warnings about rules and subscriptions without effect

	unsafeLogged logging.Seldom         // limits the warnings about unsafe text
	lastUnsafe   atomic.Pointer[string] // see Stats.LastUnsafeText
	unreadLogged logging.Seldom         // limits the warnings about unread uploads
	lastUnread   atomic.Pointer[string] // see Stats.LastUnreadUpload
	bugLogged    logging.Seldom         // limits the lines about contained panics
	lastBug      atomic.Pointer[string] // see Stats.LastBug

	usersChanged pace.Signal // wakes the goroutine followUsers after users or permissions have changed

	observers atomic.Int64 // goroutines that pass events to observing hooks, less those stuck in one

	dispatcher

	clients     sync.WaitGroup // the open connections of clients
	conns       connTable
	resumeTurns resumeTurns

	earlyAttempts earlyAttempts
	trustRefusals trustRefusals
}

// New returns a Broker. Run starts it.
func New(config Config) (*Broker, error) {
	config = config.withDefaults()
	if err := config.validate(); err != nil {
		return nil, err
	}
	config.State = stateWithCause{config.State}

	b := &Broker{
		config:       config.Fixed,
		refusals:     logging.Limit(config.Log),
		bans:         ban.NewTable(),
		started:      time.Now(),
		stopwatch:    clock.NewStopwatch(),
		checking:     make(chan struct{}, 1),
		turns:        fair.NewTurns(config.Readers, netio.TurnWork),
		departures:   netio.NewDepartures(),
		releases:     netio.NewDepartures(),
		arrivals:     netio.NewArrivals(),
		calls:        hookcall.NewWatcher(config.Readers),
		usersChanged: pace.NewSignal(),
		proof:        claimProof{wanted: pace.NewSignal(), untold: map[*claim]*client{}},
		queued: queueTotal{
			large: map[*command.Message]*sharedBody{},
		},
		conns: connTable{
			listeners: map[string]*listenerUse{},
			open:      map[*client]struct{}{},
			newest:    map[string]*client{},
			unordered: map[string]unorderedConns{},
		},
	}
	b.SetLimits(config.Limits)
	b.unordered.index.mesh = config.Mesh
	b.losses.Observe = config.Hooks.Dropped
	b.quit, b.cancel = context.WithCancel(context.Background())
	b.goroutines = recycle.NewGoroutines(b.quit)
	if config.MosquittoStatistics && config.SysInterval > 0 {
		b.mosquitto = newMosquittoStats(&b.config.Hooks.Observer)
	}

	// These parts refer to the broker itself.
	b.shares = quota.NewLedger(b.poolState)
	b.userQuotas = quota.NewUsers(b.shares, b.limitsOf)
	b.dispatcher = dispatcher{
		broker:    b,
		byID:      map[string]*client{},
		takers:    takers{},
		returns:   returns{},
		leaving:   map[string]chan struct{}{},
		movedHere: map[string]bool{},
		reviews:   b.newWillReviewer(),
		clock:     streamclock.NewTracker(b.stopwatch, b.caughtUp),
		waiting:   waitingPublishes{byID: map[string]*waitingPublisher{}},
		onMatch:   b.match,

		unconfirmed: map[*client]fair.Key{},
		keptKeys:    map[fair.Key]int{},

		unreplayed:     map[*request]bool{},
		earlySessions:  map[*client]*earlySession{},
		passedRetained: map[string]*trackedPublish{},
	}
	return b, nil
}

// Run accepts connections from the listeners and serves them until ctx ends. Then it closes the
// listeners, answers the publishes that are under way, disconnects the clients (0x8B) and returns
// when their goroutines have ended. The Stream and the State must work until then. If a listener
// fails, Run stops in the same way and returns the error.
func (b *Broker) Run(ctx context.Context, listeners ...net.Listener) error {
	if b.config.Hooks.Publish != nil || b.config.Hooks.Subscribe != nil {
		// Outlives ctx: clients' goroutines may call hooks until they exit.
		watching, stop := context.WithCancel(context.Background())
		var watcher sync.WaitGroup
		watcher.Go(func() { b.calls.Watch(watching) })
		defer watcher.Wait()
		defer stop()
	}

	group, ctx := errgroup.WithContext(ctx)
	marked := make([]*markedListener, len(listeners))
	for i, l := range listeners {
		marked[i] = &markedListener{Listener: l}
		group.Go(func() error { return b.accept(ctx, marked[i]) })
	}
	if len(marked) > 0 {
		group.Go(func() error { b.advanceMarks(ctx, marked); return nil })
	}
	group.Go(func() error { b.runSystemTopics(ctx); return nil })
	group.Go(func() error { b.freeRestoredIDs(ctx); return nil })

	// Rights and claims are checked for as long as any client is connected.
	group.Go(func() error { b.followUsers(b.quit); return nil })
	group.Go(func() error { b.reviews.FollowUsers(b.quit); return nil })
	group.Go(func() error { b.reviews.FollowFiles(b.quit); return nil })
	group.Go(func() error { b.keepProving(b.quit); return nil })
	group.Go(func() error { b.clock.Check(b.quit, b.CatchUp, b.config.State.Stalled); return nil })
	if b.config.StallDispatchLocal {
		group.Go(func() error { b.watchForStalls(ctx); return nil })
	}
	if b.config.EarlyAccess != nil {
		group.Go(func() error { b.followStart(ctx); return nil })
	}

	group.Go(func() error {
		<-ctx.Done()
		for _, l := range listeners {
			_ = l.Close() // the accept loop reports a listener's failure
		}
		b.closeAll()
		return nil
	})

	err := group.Wait()
	b.clients.Wait()
	b.awaitObservers()
	b.arrivals.Close()
	return err
}

// accept serves a listener's connections until it is closed. After an error that may be temporary,
// such as too many open files, it tries again.
func (b *Broker) accept(ctx context.Context, l *markedListener) error {
	named, _ := l.Listener.(Listener)
	use := b.conns.useOf(named)

	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			b.handle(conn, use, l.take())
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept on %s: %w", l.Addr(), err)
		default:
			b.config.Log.Warn("accept failed", zap.Error(err))
			pace.Sleep(ctx, 100*time.Millisecond)
		}
	}
}

// Handle serves one connection in the background; Run waits for its end. If the broker is full or
// stopping, or the address is banned, it closes the connection at once.
func (b *Broker) Handle(conn net.Conn) { b.HandleFrom(nil, conn) }

// HandleFrom is Handle for a connection that counts as one of a listener, which may be nil.
func (b *Broker) HandleFrom(l Listener, conn net.Conn) { b.handle(conn, b.conns.useOf(l), b.markNow()) }

// handle serves a connection that has begun after the mark.
func (b *Broker) handle(conn net.Conn, listener *listenerUse, after mark) {
	b.mosquitto.countSocket()
	c := newClient(b, conn, listener)
	c.handshake.mark = after
	c.handshake.date(conn)
	if b.caughtUp() && b.bans.Matches("", "", c.address) {
		b.counters.BannedConnections.Add(1)
		c.closeUnread(cause.Banned)
		return
	}

	if refusal := b.enter(c); refusal != nil {
		c.closeUnread(refusal)
		return
	}
	go c.serve() // not on a spare goroutine, since hooks may lock it to a thread
}

// elapsed reads the broker's clock: nanoseconds since the broker was created. The clock is
// monotonic, never 0, and includes suspensions of the computer.
func (b *Broker) elapsed() int64 { return streamclock.Local(b.stopwatch.Elapsed()) }
