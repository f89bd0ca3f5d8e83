// Package foxmq is an MQTT broker to embed in a program. It runs one node, alone or in a cluster
// whose nodes put all messages into one order.
//
// A Server is the node. A Client connects the program to it, without a login or a socket:
//
//	srv, err := foxmq.New(foxmq.Options{MQTTAddr: ":1883"})
//	go srv.Run(ctx) // until ctx ends
//	c, err := srv.Client("pricing")
//
// The client publishes and subscribes. Each message has a Place: its position in the order, which
// is the same on every node.
//
//	sub, err := c.Subscribe(ctx, "bid/#", func(ctx context.Context, m *foxmq.Delivery) error {
//		fmt.Println(m.Index, m.Topic, string(m.Payload))
//		return nil
//	})
//	at, err := c.Publish(ctx, foxmq.Message{Topic: "bid/7", Payload: []byte("100")})
//
// Hooks let the program decide who may connect and what may be published. Package foxmqtest runs
// nodes in tests.
//
// # The client
//
// Client, Message and related types are aliases. Package [github.com/foxmq/foxmq/client] documents
// their fields and methods: durable subscriptions, requests, conditions, timers, claims and receipts.
// A program that only connects to a remote cluster imports that package instead of this one.
//
// # Followers
//
// A follower is a node that serves clients but has no vote, so a cluster can have hundreds.
// Server.Invite returns a token, and a node with that token in Options.Join becomes a follower.
//
// # Stability
//
// The exported API is stable: a program that compiles against one version compiles against every
// later one, and behaves the same. Structs may get more fields, so name the fields in literals.
// Functions may get more options.
package foxmq

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/web"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/client/embedding"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/join"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Server is one node: an MQTT broker, alone or as a member or follower of a cluster. Create it with
// New and start it with Run. Its methods may be called from any goroutine.
type Server struct {
	options   Options // with defaults filled in; Run adds the ports that the system has chosen
	log       *zap.Logger
	inside    *listener.Handoff // passes connections from Dial, Client and Serve to the current instance
	sources   *sources.Sources
	losses    savedLosses
	asked     *capacity.Limits // the limits of the cluster that this node asks for
	hooks     broker.Hooks
	events    *events
	createdAt time.Time
	ran       atomic.Bool // Run has been called

	// These fields are kept when the node restarts within the process (a new instance), so that
	// operators' changes and logins survive.
	token     string // the own admin token that was last in force; only Run uses it
	limits    limits
	offloader drain.Offloader
	sessions  web.Sessions

	accessGate access.Gate // kept too, so that such a restart neither ends nor renews a follower's grace

	replacing    replacing   // only Run uses it
	hasConnected bool        // a member has let this follower in; only Run uses it
	standsBack   atomic.Bool // this follower waits in standBack

	mu       sync.Mutex
	current  *instance     // nil while an instance starts, and after it has ended; guarded by mu
	changed  chan struct{} // closed when current or finished changes; guarded by mu
	runErr   error         // the error of Run; guarded by mu
	finished bool          // Run has returned; guarded by mu
}

// New checks the options and makes a Server. It opens no connection and no listener.
func New(o Options) (*Server, error) {
	if err := o.resolve(); err != nil {
		return nil, fmt.Errorf("foxmq: %w", err)
	}

	s := &Server{
		options:   o,
		log:       logging.Zap(o.Logger),
		inside:    listener.NewHandoff(),
		createdAt: time.Now(),
		changed:   make(chan struct{}),
	}
	s.limits.log = s.log
	s.hooks = brokerHooks(o.Hooks)
	s.events = newEvents(o.Hooks, &s.hooks, s.log.Named("hooks"))

	var err error
	s.asked, err = capacity.LoadLimits(o.Limits, o.SourcesFile, s.log.Named("limits"))
	if err != nil {
		return nil, fmt.Errorf("foxmq: %w", err)
	}

	if o.SourcesFile != "" {
		s.sources, err = sources.Load(o.SourcesFile, s.log.Named("sources"))
		if err != nil {
			return nil, fmt.Errorf("foxmq: %w", err)
		}
	}
	o.warnOfFilters(s.sources, s.log)
	return s, nil
}

// Run runs the node until ctx ends. It returns nil after a clean stop, in which clients are
// disconnected and the other nodes receive all acknowledged messages. Run can be called only once.
// If a copy of a follower takes its place, Run waits for a token or the copy's end; Ready says so.
func (s *Server) Run(ctx context.Context) error {
	if s.ran.Swap(true) {
		return errors.New("foxmq: Run was called twice")
	}

	stopEvents := s.events.start()
	defer stopEvents()
	err := s.runInstances(ctx)
	s.sources.Close()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = true
	s.runErr = err
	s.inside.Close()
	s.notifyChange()
	return err
}

// setInstance makes i the current instance. Nil means that there is none.
func (s *Server) setInstance(i *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = i
	s.notifyChange()
}

// notifyChange wakes the goroutines that wait for a change of the instance. The caller holds mu.
func (s *Server) notifyChange() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// instance returns the current instance, which may be nil, and a channel that is closed when it
// changes. It fails after Run has returned.
func (s *Server) instance() (i *instance, changed <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.finished {
		return nil, nil, embedding.Stopped(s.runErr)
	}
	return s.current, s.changed, nil
}

// failure returns the error with which Run has ended, or nil.
func (s *Server) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runErr
}

// Listening waits until the node's listeners are open. The node may not be ready by then, since
// readiness can depend on other nodes.
func (s *Server) Listening(ctx context.Context) error {
	_, err := s.nextInstance(ctx, nil)
	return err
}

// nextInstance waits for an instance other than old, which may be nil. It fails when ctx ends, or
// after Run has returned.
func (s *Server) nextInstance(ctx context.Context, old *instance) (*instance, error) {
	for {
		i, changed, err := s.instance()
		if i != nil && i != old || err != nil {
			return i, err
		}
		if !pace.Await(ctx, changed) {
			return nil, ctx.Err()
		}
	}
}

// The bounds of the pause between two tests in await. It grows with the wait, since a node may wait
// for its peers for days.
const (
	minReadyPoll = 5 * time.Millisecond
	maxReadyPoll = 250 * time.Millisecond
)

// Ready waits until the node is ready, which means that it can order clients' messages. It fails if
// Run has returned. If ctx ends first, the error says why the node is not ready.
func (s *Server) Ready(ctx context.Context) error { return s.await(ctx, (*instance).Ready) }

// awaitAgreement waits until the machine level has conditions, claims, senders and timers, or until
// it is clear that it does not.
func (s *Server) awaitAgreement(ctx context.Context) error {
	return s.await(ctx, func(i *instance) (bool, string) {
		// The level is known before the users are loaded.
		if i.node.Restored() && i.node.Node().Level() >= level.Instructions {
			return true, ""
		}
		return i.Ready()
	})
}

// await waits until a test of the running instance succeeds. The test also returns why it fails.
func (s *Server) await(ctx context.Context, test func(*instance) (bool, string)) error {
	start := time.Now()
	for {
		i, _, err := s.instance()
		if err != nil {
			return err
		}

		reason := "starting"
		if s.standsBack.Load() {
			reason = join.ReplacedCause + "; " + join.ReplacedRemedy
		}
		if i != nil {
			ready, why := test(i)
			if ready {
				return nil
			}
			reason = why
		}

		pause := min(max(time.Since(start)/100, minReadyPoll), maxReadyPoll)
		if !pace.Sleep(ctx, pause) {
			return fmt.Errorf("foxmq: not ready: %s: %w", reason, ctx.Err())
		}
	}
}

// Reload reads users, permissions, user sources, limits, trust.toml, certificates and the address book
// now. It returns when they have been read, but waits at most 5 s for each, and not once the node
// stops. An invalid file is logged and ignored. Without Reload, changes apply a little later.
func (s *Server) Reload() {
	if i, _, _ := s.instance(); i != nil {
		i.reload()
		logWarnings(s.log, new(s.limits.options()).idleFiles(i.id))
	}
}

// Addr returns the address of a listener: "mqtt", "mqtts", "ws", "wss", "quic", "unix" or
// "admin". It returns nil if that listener is off, or the node does not listen yet; Listening
// waits for that.
func (s *Server) Addr(listener string) net.Addr {
	i, _, _ := s.instance()
	switch {
	case i == nil, listener == "admin" && i.admin == nil:
		return nil
	case listener == "admin":
		return i.admin.Addr()
	}
	return i.listeners.Addr(listener)
}

// Dial returns a connection to the node within the process, for any MQTT client library. Such a
// client must log in like any other.
func (s *Server) Dial(ctx context.Context) (net.Conn, error) { return s.dial(ctx, "") }

// dial connects within the process. The argument program is the name of a trusted Client, which
// needs no login, or "" for any other.
func (s *Server) dial(ctx context.Context, program string) (net.Conn, error) {
	ours, theirs := inproc.New(program)
	err := s.inside.Offer(ctx, theirs)
	switch {
	case errors.Is(err, net.ErrClosed):
		return nil, &embedding.DialError{Cause: s.failure()}
	case err != nil:
		return nil, err
	}
	return ours, nil
}

// clientPackage has the private functions of package client that the server needs.
var clientPackage = embedding.Registered[Client, Message]()

// Client returns a client for the program itself, which is trusted and needs no socket. The name
// appears in the log and in the client id. Client can be called before Run and Ready. If trust.toml
// makes this node no administrator, the client has the scope of the user that is named like the node.
func (s *Server) Client(name string) (*Client, error) {
	return clientPackage.NewClient(name, embedding.Server{
		Dial:           func(ctx context.Context) (net.Conn, error) { return s.dial(ctx, name) },
		AwaitAgreement: s.awaitAgreement,
		Log:            s.options.Logger,
	})
}

// Serve accepts MQTT clients from a listener that the program has opened. It returns when the
// listener fails, or when the node stops, which closes the listener. It returns nil after a
// clean stop.
func (s *Server) Serve(l net.Listener) error {
	if err := s.inside.Serve(l); err != nil {
		return err
	}
	if cause := s.failure(); cause != nil {
		return embedding.Stopped(cause)
	}
	return nil
}

// Disconnect closes the connection of a client, whichever node of the cluster it is connected to.
// Its session stays, and it may connect again.
func (s *Server) Disconnect(ctx context.Context, clientID string) error {
	disconnect := func(ctx context.Context, i *instance) error { return i.broker.Disconnect(ctx, clientID) }
	for {
		// If the node has restarted, ask its next instance.
		if err := s.change(ctx, disconnect); !errors.Is(err, errRestarted) {
			return err
		}
	}
}

// runInstances runs one instance after another until ctx ends or an instance fails permanently. A
// node that has fetched a checkpoint restarts from its disk. A node whose state is unusable
// restarts without it, and fetches a checkpoint. A node without data restarts when its peers report
// that the cluster was founded with another address book.
func (s *Server) runInstances(ctx context.Context) (err error) {
	o := &s.options
	if o.Dir == "" {
		o.Dir, err = os.MkdirTemp("", "foxmq-")
		if err != nil {
			return fmt.Errorf("make a temporary directory: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	}

	id, err := identity.Load(o.identity())
	if err != nil {
		return err
	}
	id.WarnOfKeyFile(s.log, o.TLSCertFile, o.AdminTLSCertFile)
	o.warnOfIdle(id, s.asked.Wanted(), s.log)
	o.MaxConnections = listener.ConnectionLimit(o.MaxConnections, s.log)
	o.warnOfBuffers(o.memoryLimit(platform.From(ctx)), s.log)

	if err := s.joinAtStart(ctx, id); err != nil {
		return err
	}

	for {
		i, err := s.open(id, platform.From(ctx))
		if err == nil {
			s.pinPorts(i)
			s.setInstance(i)
			err = i.run(ctx, s.inside)
			s.setInstance(nil)
			s.hasConnected = s.hasConnected || id.Follower && i.hasConnected()
		}

		var again bool
		if id.Follower {
			again, err = s.prepareFollowerRestart(ctx, id, err)
		} else {
			again, err = s.prepareRestart(id, err)
		}
		if !again {
			return err
		}
	}
}

// identity returns the settings from which the node loads its key and its number.
func (o *Options) identity() *identity.Config {
	return &identity.Config{
		Dir:           o.Dir,
		DataDir:       o.DataDir,
		SecretKeyFile: o.SecretKeyFile,
		SecretKey:     o.SecretKey,
		Join:          o.Join,
		JoinFile:      o.JoinFile,
	}
}

// pinPorts writes the ports that the system has chosen into the options, so that later instances
// listen on the same ones.
func (s *Server) pinPorts(i *instance) {
	o := &s.options
	addrs := map[string]*string{
		"mqtt":  &o.MQTTAddr,
		"mqtts": &o.MQTTSAddr,
		"ws":    &o.WebSocketsAddr,
		"wss":   &o.SecureWebSocketsAddr,
		"quic":  &o.QUICAddr,
	}
	for name, addr := range addrs {
		if at := i.listeners.Addr(name); at != nil {
			*addr = withPortOf(*addr, at)
		}
	}

	if i.admin != nil {
		o.AdminAddr = withPortOf(o.AdminAddr, i.admin.Addr())
	}
}

// withPortOf returns addr with its port replaced by the port of the second argument.
func withPortOf(addr string, at net.Addr) string {
	host, _, err := net.SplitHostPort(addr)
	_, port, errAt := net.SplitHostPort(at.String())
	if err != nil || errAt != nil {
		return addr
	}
	return net.JoinHostPort(host, port)
}
