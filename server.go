package foxmq

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/web"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Server is one node: an MQTT broker, alone or as a member of a cluster. New makes it, Run runs it. Its methods may be called from
// any goroutine.
type Server struct {
	options Options // resolved; fixed once Run has been called, but for ports that were chosen
	log     *zap.Logger
	inside  *listener.Inside // the program's own connections
	sources *sources.Sources
	made    time.Time

	// What operators have done outlives the instances.
	token     string // that the node has made itself; only Run uses it
	limits    limits
	offloader drain.Offloader
	sessions  web.Sessions

	mu      sync.Mutex
	ran     bool
	current *instance     // nil: it is being started, or has ended; guarded by mu
	changed chan struct{} // closed when current or ended changes; guarded by mu
	ended   error         // of Run; guarded by mu
	over    bool          // Run has returned; guarded by mu
}

// New checks the options and makes a Server. It opens no connection and no listener.
func New(o Options) (*Server, error) {
	if err := o.resolve(); err != nil {
		return nil, fmt.Errorf("foxmq: %w", err)
	}
	s := &Server{options: o, log: logging.Zap(o.Logger), inside: listener.NewInside(), made: time.Now(), changed: make(chan struct{})}
	if o.SourcesFile != "" {
		var err error
		if s.sources, err = sources.Load(o.SourcesFile, s.log.Named("sources")); err != nil {
			return nil, fmt.Errorf("foxmq: %w", err)
		}
	}
	return s, nil
}

// Run runs the node until ctx ends, and returns nil after a clean stop: clients have been told, and the other nodes have what was
// acknowledged. It can be called once.
func (s *Server) Run(ctx context.Context) error {
	s.mu.Lock()
	again := s.ran
	s.ran = true
	s.mu.Unlock()
	if again {
		return errors.New("foxmq: Run was called twice")
	}
	err := s.run(ctx)
	s.sources.Close()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over, s.ended = true, err
	s.inside.Close()
	s.announce()
	return err
}

// run gives the node a directory if it has none.
func (s *Server) run(ctx context.Context) (err error) {
	if s.options.Dir == "" {
		if s.options.Dir, err = os.MkdirTemp("", "foxmq-"); err != nil {
			return fmt.Errorf("make a temporary directory: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(s.options.Dir)) }()
	}
	return s.live(ctx)
}

// become says which instance is the current one.
func (s *Server) become(i *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = i
	s.announce()
}

// announce wakes whoever waits for a change. The caller holds mu.
func (s *Server) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// now returns the current instance, which may be nil, and what is closed when there is another one.
func (s *Server) now() (i *instance, changed <-chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return nil, nil, stopped(s.ended)
	}
	return s.current, s.changed, nil
}

// failure returns the error with which Run has ended, or nil.
func (s *Server) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}

// Listening waits until the node listens. It may not be ready yet, since that can take other nodes.
func (s *Server) Listening(ctx context.Context) error {
	for {
		i, changed, err := s.now()
		if i != nil || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

// askEvery is how often Ready looks.
const askEvery = 5 * time.Millisecond

// Ready waits until the node serves clients in full. It fails if ctx ends before, and then says what the node waits for, or if Run
// has returned.
func (s *Server) Ready(ctx context.Context) error {
	for {
		i, _, err := s.now()
		if err != nil {
			return err
		}
		reason := "starting"
		if i != nil {
			ready, why := i.Ready()
			if ready {
				return nil
			}
			reason = why
		}
		if !pace.Sleep(ctx, askEvery) {
			return fmt.Errorf("foxmq: not ready: %s: %w", reason, ctx.Err())
		}
	}
}

// Reload reads the files again that the node reads when they change: users, permissions, user sources, certificates and the address book.
func (s *Server) Reload() {
	if i, _, _ := s.now(); i != nil {
		i.reload()
	}
}

// Addr returns where the node listens: for "mqtt", "mqtts", "ws", "wss", "quic" or "unix" clients, or for "admin" requests. It is
// nil for what is off, and before the node listens; Listening waits for that.
func (s *Server) Addr(listener string) net.Addr {
	i, _, _ := s.now()
	switch {
	case i == nil:
		return nil
	case listener == "admin" && i.admin == nil:
		return nil
	case listener == "admin":
		return i.admin.Addr()
	}
	return i.listeners.Addr(listener)
}

// Dial returns a connection to the node within the process, for any MQTT client library. The client logs in as every other one.
func (s *Server) Dial(ctx context.Context) (net.Conn, error) { return s.dial(ctx, "") }

// dial connects a program that is to be trusted, if it has a name.
func (s *Server) dial(ctx context.Context, program string) (net.Conn, error) {
	ours, theirs := inproc.New(program)
	switch err := s.inside.Take(ctx, theirs); {
	case errors.Is(err, net.ErrClosed):
		return nil, &dialError{s.failure()}
	case err != nil:
		return nil, err
	}
	return ours, nil
}

// Client returns a client for the program itself: trusted, and without a socket. Its name is for logs, and for No Local. It need not
// wait for Run, nor for Ready.
func (s *Server) Client(name string) (*Client, error) {
	return newClient(name, func(ctx context.Context) (net.Conn, error) { return s.dial(ctx, name) }, s.options.Logger)
}

// Serve takes MQTT clients from a listener of the program's own, until that fails or the node stops, which closes it. It returns nil
// after a clean stop.
func (s *Server) Serve(l net.Listener) error {
	if err := s.inside.Serve(l); err != nil || s.failure() == nil {
		return err
	}
	return stopped(s.failure())
}

// Disconnect closes the connection of a client, whichever node of the cluster it is connected to. Its session stays, and it may
// connect again.
func (s *Server) Disconnect(ctx context.Context, clientID string) error {
	for {
		i, changed, err := s.now()
		if err != nil {
			return err
		}
		if i != nil {
			if err := i.broker.Disconnect(ctx, clientID); !errors.Is(err, context.Canceled) || ctx.Err() != nil {
				return disconnectError(err)
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

func disconnectError(err error) error {
	if errors.Is(err, broker.ErrNotConnected) {
		return ErrNotConnected
	}
	return err
}

// live runs one instance after the other until ctx ends or one of them fails. A node that has fetched a checkpoint starts again
// from its disk; one whose state turns out to be wrong starts again without it, and fetches one. So does one that has no data, and
// has learned from its peers that the cluster was founded with another address book.
func (s *Server) live(ctx context.Context) error {
	o := &s.options
	id, err := identity.Load(o.identity())
	if err != nil {
		return err
	}
	o.MaxConnections = listener.Affordable(o.MaxConnections, s.log)
	for {
		i, err := s.open(id)
		if err == nil {
			s.pin(i)
			s.become(i)
			err = i.run(ctx, s.inside)
			s.become(nil)
		}
		if again, err := s.prepare(id, err); !again {
			return err
		}
	}
}

// identity returns where the node finds out who it is.
func (o *Options) identity() *identity.Config {
	return &identity.Config{Dir: o.Dir, DataDir: o.DataDir, SecretKeyFile: o.SecretKeyFile, SecretKey: o.SecretKey}
}

// prepare does what an instance that ended with the error has left to do, and reports whether there is to be another one.
func (s *Server) prepare(id *identity.Identity, err error) (again bool, _ error) {
	var corrupt *store.CorruptError
	var founded *gossip.FoundedError
	switch {
	case errors.As(err, &founded):
		if err := id.Learn(founded.Book); err != nil {
			return false, err
		}
		s.log.Info("starting again as a member of the cluster that the peers have", zap.Int("node", id.Self))
	case errors.Is(err, node.ErrEpoch):
		s.log.Info("starting again, in another epoch")
	case errors.Is(err, node.ErrInstalled):
		s.log.Info("starting again from a checkpoint of the cluster")
	case id.Peers() && (errors.Is(err, node.ErrDiverged) || errors.Is(err, node.ErrPast) || errors.Is(err, node.ErrCorrupt) || errors.As(err, &corrupt)):
		err := setAside(id.DataDir, s.log, err)
		return err == nil, err
	case errors.Is(err, ErrRemoved):
		if err := id.EraseKey(); err != nil {
			s.log.Warn("cannot erase this node's key; erase it and all copies", zap.Error(err))
		}
		return false, hint.With(err, "erase all copies of its key; %s", identity.HowToReturn)
	case errors.Is(err, node.ErrTwoLinks):
		return false, hint.With(err, "keys of former members may be misused; compare foxmq members on the others, and stop those that differ")
	case errors.Is(err, node.ErrHistories):
		return false, hint.With(err, "to go on with these data, stop all nodes and put the old data back on the others, too; to join the others without, take %s away", id.DataDir)
	default:
		return false, err
	}
	return true, nil
}

// setAside keeps a data directory that is of no use to the cluster for somebody to look at.
func setAside(dir string, log *zap.Logger, why error) error {
	aside, err := store.SetAside(dir, time.Now().UTC().Format("20060102T150405.000"))
	if err != nil {
		return errors.Join(why, err)
	}
	kept := zap.String("kept_in", aside)
	if errors.Is(why, node.ErrPast) {
		log.Warn("the cluster went on from another copy of its data than this node has; this one is kept aside", kept)
		return nil
	}
	log.Error("this node's state is wrong; it is kept aside, and fetched from the other members if they have it", zap.Error(why), kept)
	return nil
}

// pin keeps the ports that the system has chosen for the instances to come.
func (s *Server) pin(i *instance) {
	o := &s.options
	for name, addr := range map[string]*string{
		"mqtt": &o.MQTTAddr, "mqtts": &o.MQTTSAddr, "ws": &o.WebSocketsAddr, "wss": &o.SecureWebSocketsAddr, "quic": &o.QUICAddr,
	} {
		if at := i.listeners.Addr(name); at != nil {
			*addr = pinned(*addr, at)
		}
	}
	if i.admin != nil {
		o.AdminAddr = pinned(o.AdminAddr, i.admin.Addr())
	}
}

// pinned returns the address to listen on with the port that is listened on.
func pinned(addr string, at net.Addr) string {
	host, _, err := net.SplitHostPort(addr)
	_, port, errAt := net.SplitHostPort(at.String())
	if err != nil || errAt != nil {
		return addr
	}
	return net.JoinHostPort(host, port)
}
