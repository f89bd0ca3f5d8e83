// Package admin serves the HTTP API for operators (docs/api.md), and lets the pages use it.
//
// A request comes in through guard.go, which finds out who the caller is and refuses other web sites. Its route (route.go) says who may
// use it and reads its parameters (request.go); a change is logged with its caller (caller.go). Each of the other files has the routes
// of one subject, and Server.mount lists them. The OpenAPI document is made from the same routes (openapi.go).
//
// # Concurrency
//
// A Server's exported methods may be called from any goroutine. Run ends its goroutines before it returns.
package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/net/netutil"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/users"
)

// DefaultAddr is the address that is listened on unless told otherwise.
const DefaultAddr = "127.0.0.1:9883"

// Limits on a request, far beyond any valid one.
const (
	readTimeout    = 5 * time.Second
	writeTimeout   = 10 * time.Second
	idleTimeout    = time.Minute
	stopTimeout    = 2 * time.Second // limit for running requests when Run is stopped
	maxHeaderBytes = 256 << 10       // the longest topic, percent-encoded
)

// MaxConnections is how many connections are served at a time. Further ones wait to be accepted.
const MaxConnections = 256

// Config configures a Server. Node must be set. Routes whose field is nil do not exist.
type Config struct {
	Addr string      // TCP address; "" means DefaultAddr
	TLS  *tls.Config // nil: plain HTTP
	// Identify returns who holds a token, if anybody does.
	Identify func(token string) (Caller, bool)
	// Open means that the operator has set no token: Addr must be loopback, where the routes of the first release need none.
	Open      bool
	TokenFile string // where the node keeps the token that it made itself, or ""
	// Pages returns what serves all paths but the API's. It checks its own sessions.
	Pages func(*Server) http.Handler

	Node      Node                                    // for /readyz
	Note      func() string                           // second line of /readyz, or ""
	Status    func() any                              // value of /status, encoded as JSON
	Metrics   prometheus.Collector                    // for /metrics, beside those of the process
	Bans      Bans                                    // for /v1/bans
	Bridges   *bridge.Bridges                         // for /v1/bridges
	Queues    Queues                                  // for /v1/queues
	Quotas    Quotas                                  // for /v1/quotas
	Cluster   *inspect.Cluster                        // for lists of clients, subscriptions, retained messages and nodes
	Members   func() MemberList                       // set with Cluster
	Changes   Changes                                 // for changing them
	Settings  Settings                                // for /v1/settings
	Offloader *drain.Offloader                        // for /v1/drain
	Files     func() users.Files                      // for /v1/permissions
	Clients   Clients                                 // for disconnecting them
	History   History                                 // the stream that the node keeps
	Dial      func(context.Context) (net.Conn, error) // connects as a trusted MQTT client, to publish and subscribe
	Users     Users                                   // for /v1/users
	May       May                                     // for /v1/may
	Level     Level                                   // for /v1/level
	Found     func() ([]int, error)                   // for POST /v1/found; safe for concurrent use
	Backup    Backup                                  // for /v1/backup
	Tracer    *trace.Tracer                           // for /v1/traces
	Graph     *graph.Recorder                         // set with Tracer
	Logger    *zap.Logger                             // nil: silent
}

// Backup writes a backup of the cluster. An error before anything is written is reported to the client.
type Backup func(ctx context.Context, with BackupParts, to io.Writer) error

// Server is an HTTP server for operators. Listen opens it, Run serves it.
type Server struct {
	cfg       Config
	listener  net.Listener
	denied    denials
	backingUp sync.Mutex
	sections  []section
	mux       *http.ServeMux
	pages     http.Handler // nil: none
	publisher publisher
	watchers  chan struct{} // has an element for each open GET /v1/messages
	large     chan struct{} // and for each request with a large body
}

// Listen opens the listener. Requests wait until Run is called; without Run, Close must be called. The error is
// [ErrPublic] if other machines could connect without a token.
func Listen(cfg Config) (*Server, error) {
	if cfg.Addr == "" {
		cfg.Addr = DefaultAddr
	}
	if cfg.Logger == nil {
		cfg.Logger = zap.NewNop()
	}
	addr, err := Resolve(cfg.Addr, cfg.Open)
	if err != nil {
		return nil, err
	}
	l, err := net.ListenTCP("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for admin requests: %w", err)
	}
	s := &Server{
		cfg: cfg, listener: netutil.LimitListener(l, MaxConnections),
		watchers: make(chan struct{}, maxWatchers), large: make(chan struct{}, largeBodies),
	}
	if cfg.TLS != nil {
		s.listener = tls.NewListener(s.listener, cfg.TLS)
	}
	s.mount()
	return s, nil
}

// Resolve returns the address that Listen would listen on.
func Resolve(addr string, open bool) (*net.TCPAddr, error) {
	at, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for admin requests: %w", err)
	}
	if open && !at.IP.IsLoopback() {
		return nil, fmt.Errorf("listen for admin requests on %s: %w", addr, ErrPublic)
	}
	return at, nil
}

// Addr returns the listening address.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Close closes the listener if Run is never called.
func (s *Server) Close() error { return s.listener.Close() }

// Run serves until ctx is done, which is not an error, or the listener fails. It is called once and closes the
// listener.
func (s *Server) Run(ctx context.Context) error {
	defer s.publisher.close()
	server := &http.Server{
		Handler:        http.HandlerFunc(s.enter),
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ReadTimeout:    readTimeout,
		WriteTimeout:   writeTimeout,
		IdleTimeout:    idleTimeout,
		MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:       newServerLog(s.cfg.Logger),
	}
	stopped := make(chan struct{})
	release := context.AfterFunc(ctx, func() {
		defer close(stopped)
		shutdown(server)
	})
	err := server.Serve(s.listener)
	if release() {
		close(stopped) // ctx is not done: the listener failed
		_ = server.Close()
	}
	<-stopped
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve admin requests: %w", err)
	}
	return nil
}

// shutdown waits for running requests, up to stopTimeout.
func shutdown(server *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if server.Shutdown(ctx) != nil {
		_ = server.Close()
	}
}

// section is the routes of one subject.
type section struct {
	name   string
	routes []route
}

// mount puts the routes and the pages in place.
func (s *Server) mount() {
	s.sections = []section{
		{"Health", s.healthRoutes()},
		{"Clients", s.clientRoutes()},
		{"Retained messages", s.retainedRoutes()},
		{"Messages", slices.Concat(s.publishRoutes(), s.watchRoutes())},
		{"History", s.historyRoutes()},
		{"Traces", s.traceRoutes()},
		{"Queues", s.queueRoutes()},
		{"Users", slices.Concat(s.userRoutes(), s.mayRoutes(), s.quotaRoutes())},
		{"Bans", s.banRoutes()},
		{"Bridges", s.bridgeRoutes()},
		{"Cluster", slices.Concat(s.nodeRoutes(), s.problemRoutes(), s.memberRoutes(), s.levelRoutes(), s.foundRoutes(), s.backupRoutes())},
		{"This node", slices.Concat(s.settingRoutes(), s.drainRoutes())},
		{"The API", s.apiRoutes()},
	}
	s.mux = http.NewServeMux()
	for _, section := range s.sections {
		for _, rt := range section.routes {
			s.mux.Handle(rt.pattern, mounted{&rt, s})
		}
	}
	if s.cfg.Pages != nil {
		s.pages = s.cfg.Pages(s)
	}
}
