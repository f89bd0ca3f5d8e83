package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/web"
	"github.com/foxmq/foxmq/internal/broker/expiry"
	"github.com/foxmq/foxmq/internal/client/embedding"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/join"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Server is one node through all its restarts within the process. Its methods may be called from
// any goroutine.
type Server struct {
	config    Config // Run adds a temporary directory, and the ports that the system has chosen
	log       *zap.Logger
	inside    *listener.Handoff // passes connections from Dial and Serve to the current instance
	sources   *sources.Sources
	losses    savedLosses
	asked     *capacity.Limits // the limits of the cluster that this node asks for
	expiry    *expiry.Setting
	createdAt time.Time

	// These fields are kept when the node restarts within the process (a new instance), so that
	// operators' changes and logins survive.
	token     string // the own admin token that was last in force; only Run uses it
	offloader drain.Offloader
	sessions  web.Sessions

	accessGate access.Gate // kept too, so that such a restart neither ends nor renews a follower's grace

	replacing    replacing   // only Run uses it
	hasConnected bool        // a member has let this follower in; only Run uses it
	standsBack   atomic.Bool // this follower waits in standBack

	mu       sync.Mutex
	current  *Instance     // nil while an instance starts, and after it has ended; guarded by mu
	changed  chan struct{} // closed when current or finished changes; guarded by mu
	runErr   error         // the error of Run; guarded by mu
	finished bool          // Run has returned; guarded by mu
}

// New reads the file with the user sources, the limits and message-expiry. It opens no connection and
// no listener.
func New(c Config) (*Server, error) {
	s := &Server{
		config:    c,
		log:       c.Log,
		inside:    listener.NewHandoff(),
		createdAt: time.Now(),
		changed:   make(chan struct{}),
	}

	var err error
	s.asked, err = capacity.LoadLimits(c.Limits, c.SourcesFile, s.log.Named("limits"))
	if err != nil {
		return nil, err
	}

	s.expiry, err = expiry.Load(c.MessageExpiry, c.SourcesFile, s.log.Named("expiry"))
	if err != nil {
		return nil, err
	}

	if c.SourcesFile != "" {
		s.sources, err = sources.Load(c.SourcesFile, s.log.Named("sources"))
		if err != nil {
			return nil, err
		}
	}
	c.warnOfFilters(s.sources)
	return s, nil
}

// setInstance makes i the current instance. Nil means that there is none.
func (s *Server) setInstance(i *Instance) {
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
func (s *Server) instance() (i *Instance, changed <-chan struct{}, err error) {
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

// Running waits until there is an instance, whose listeners are then open.
func (s *Server) Running(ctx context.Context) (*Instance, error) { return s.nextInstance(ctx, nil) }

// nextInstance waits for an instance other than old, which may be nil. It fails when ctx ends, or
// after Run has returned.
func (s *Server) nextInstance(ctx context.Context, old *Instance) (*Instance, error) {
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

// Ready waits until the node can order clients' messages. If ctx ends first, the error says why it
// cannot.
func (s *Server) Ready(ctx context.Context) error { return s.await(ctx, (*Instance).Ready) }

// AwaitAgreement waits until the machine level has conditions, claims, senders and timers, or until
// it is clear that it does not.
func (s *Server) AwaitAgreement(ctx context.Context) error {
	return s.await(ctx, func(i *Instance) (bool, string) {
		// The level is known before the users are loaded.
		if i.node.Restored() && i.node.Node().Level() >= level.Instructions {
			return true, ""
		}
		return i.Ready()
	})
}

// await waits until a test of the running instance succeeds. The test also returns why it fails.
func (s *Server) await(ctx context.Context, test func(*Instance) (bool, string)) error {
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

// Reload reads the configuration files again, if the node runs.
func (s *Server) Reload() {
	if i, _, _ := s.instance(); i != nil {
		i.reload()
		s.config.Settings.Reloaded(i.id)
	}
}

// Addr returns the address of a listener, or nil if it is off or the node does not listen yet.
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

// Dial connects within the process. The argument program is the name of a trusted Client, which
// needs no login, or "" for any other.
func (s *Server) Dial(ctx context.Context, program string) (net.Conn, error) {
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

// Serve accepts MQTT clients from a listener until it fails or the node stops. It returns nil after a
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
