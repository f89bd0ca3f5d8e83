// Package admin serves the HTTP API for operators (docs/reference/api.md). The web pages use the
// same API.
//
// Every request first passes guard.go, which identifies the caller and refuses requests made by
// other websites. The request's route (route.go) names the role that the caller needs. Then
// request.go reads the parameters, and caller.go logs each change with its caller. Each of the
// other files has the routes of one subject, and Server.mount lists them all. The OpenAPI document
// is generated from the same routes (openapi.go). Package backend implements the interfaces for
// bans, users, members and backups. A follower serves only the routes in on_follower.go, and
// on_administrator.go says which need an administrator of trust.toml.
// order.go and hangup.go keep a change from taking effect after its caller has given up.
//
// # Concurrency
//
// A Server's exported methods may be called from any goroutine. Run ends its goroutines before
// it returns.
package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// DefaultAddr is the default listening address.
const DefaultAddr = "127.0.0.1:9883"

// Limits on the time and size of a request. Valid requests stay far below them.
const (
	readTimeout    = 5 * time.Second
	writeTimeout   = 10 * time.Second
	idleTimeout    = time.Minute
	stopTimeout    = 2 * time.Second // limit for running requests when Run is stopped
	maxHeaderBytes = 256 << 10       // enough for a path with the longest topic, percent-encoded
)

// MaxConnections is how many connections are served at a time. Further ones wait to be accepted.
const MaxConnections = 256

// Config configures a Server. Node must be set. If another field is nil, the routes that need it
// are left out.
type Config struct {
	Network platform.Network // nil: platform.System
	Addr    string           // TCP address; "" means DefaultAddr
	TLS     *tls.Config      // nil: plain HTTP
	// Identify returns the holder of a token, and whether the token is known.
	Identify func(token string) (Caller, bool)
	// PublicStatus replaces Status for a request without a token. It may be nil.
	PublicStatus func() any

	// Open means that the operator has set no token. Addr must then be loopback, and the routes
	// that release 0.1.0 already had need no token.
	Open      bool
	TokenFile string // the file that contains the admin token that the node has generated, or ""
	// Pages returns the handler for all paths outside the API. That handler checks logins itself.
	Pages func(*Server) http.Handler

	Node    Node                 // for /readyz
	Note    func() string        // returns the second line of the answer to /readyz, or ""
	Status  func() any           // value of /status, encoded as JSON
	Metrics prometheus.Collector // for /metrics, which adds the metrics of the process
	Host    *node.Host           // for queues, quotas, timers and the machine level
	Broker  *broker.Broker       // must be set if Host, Cluster or History is
	Bans    Bans                 // for /v1/bans
	Bridges *bridge.Bridges      // for /v1/bridges

	// For lists of clients, subscriptions, retained messages and nodes.
	Cluster *inspect.Cluster

	// For /v1/unordered; needs Host.
	Routes *inspect.Routes

	Members    func() MemberList                       // must be set if Cluster is
	Changes    Changes                                 // for changing the members
	Settings   Settings                                // for /v1/settings
	Offloader  *drain.Offloader                        // for /v1/drain
	Rebalancer *drain.Rebalancer                       // for /v1/rebalance
	Files      func() users.Files                      // for /v1/permissions
	History    *history.Store                          // for /v1/stream
	KeepStream string                                  // the setting keep-stream, for /v1/stream
	Dial       func(context.Context) (net.Conn, error) // connects as a trusted MQTT client, to publish and subscribe
	Users      Users                                   // for /v1/users

	// Hidden returns the nodes on which users.toml hides the cluster's user of that name, or for an
	// empty name any user, by the user's name. Nodes that cannot be asked are missing. It may be nil.
	Hidden func(ctx context.Context, name string) map[string][]int

	// For /v1/files.
	Configured func() Configured

	// For ConfigDirHeader.
	ConfigDir string

	// For /v1/may, which says whether a client may publish or subscribe.
	May May
	// For /v1/marks; see removed.Users.Drop.
	DropMarks func(ctx context.Context, member int) error

	// Reports whether a quota under the normal form of a user's name applies to logins with any
	// spelling; must be set if Host is.
	MergesSpellings func(user string) bool

	// Set only on a follower. It returns the error for the routes that need a member, and names one.
	AskMember func() error

	// Returns the error for operators' commands if trust.toml keeps this node from taking them.
	AskAdministrator func() error
	// IsRestrictedHost reports whether a host has a member, but no administrator. It may be nil.
	IsRestrictedHost func(host string) bool

	// Returns why the node refuses the clients of Dial, or "". It may be nil.
	Refusal func() string

	// For /v1/trust: the parts of the answer that are not in the replicated state. Needs Host and Members.
	Trust func(context.Context) (Trust, error)

	// For /v1/trust/draft and try: adds what Cluster.TrustPlan leaves out.
	CompleteTrustPlan func(*trustplan.Cluster)

	// Starts a new cluster without its missing members; safe for concurrent use.
	Found func() ([]int, error)

	Invite Invite          // for /v1/invitations and /v1/followers; needs Host and Cluster
	Backup Backup          // for /v1/backup
	Tracer *trace.Tracer   // for /v1/traces
	Graph  *graph.Recorder // must be set if Tracer is
	Logger *zap.Logger     // nil: nothing is logged
}

// Backup writes a backup of the cluster. If it fails before it has written anything, the HTTP
// client receives the error.
type Backup func(ctx context.Context, with BackupParts, to io.Writer) error

// Server is an HTTP server for operators. Listen opens it, Run serves it.
type Server struct {
	cfg       Config
	listener  net.Listener
	denied    atomic.Uint64
	denialLog rate.Sometimes
	backingUp sync.Mutex
	sections  []section
	mux       *http.ServeMux
	pages     http.Handler // nil: none
	publisher publisher
	pulse     pulse
	watchers  chan struct{}   // semaphore for open GET /v1/messages requests
	large     *fair.Semaphore // semaphore for requests with a large body
	batchRoom batchRoom
}

// Listen opens the listener. Requests wait until Run is called; without Run, Close must be called.
// The error is [ErrPublic] if other machines could connect without a token.
func Listen(cfg Config) (*Server, error) {
	cfg.Addr = cmp.Or(cfg.Addr, DefaultAddr)
	cfg.Logger = cmp.Or(cfg.Logger, zap.NewNop())
	addr, err := Resolve(cfg.Addr, cfg.Open)
	if err != nil {
		return nil, err
	}
	l, err := cmp.Or(cfg.Network, platform.System).Listen(context.Background(), "tcp", addr.String())
	if err != nil {
		return nil, fmt.Errorf("listen for admin requests: %w", err)
	}
	s := &Server{
		cfg: cfg, listener: limitListener(l), denialLog: rate.Sometimes{Interval: time.Minute},
		watchers: make(chan struct{}, maxWatchers), large: fair.NewSemaphore(largeBodies, 1),
		pulse: pulse{watch: clock.NewStopwatch()},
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

// Run serves until ctx is done, which is not an error, or the listener fails. It is called once and
// closes the listener.
func (s *Server) Run(ctx context.Context) error {
	defer s.publisher.close()

	beating, stopPulse := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { s.pulse.run(beating) })
	defer background.Wait()
	defer stopPulse()

	server := &http.Server{
		Handler:        http.HandlerFunc(s.serveRequest),
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ConnContext:    withSocket,
		ReadTimeout:    readTimeout,
		WriteTimeout:   writeTimeout,
		IdleTimeout:    idleTimeout,
		MaxHeaderBytes: maxHeaderBytes,
		ErrorLog:       log.New(serverLog{s.cfg.Logger, logging.Limit(s.cfg.Logger), s.Addr()}, "", 0),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(s.listener) }()
	var err error
	select {
	case err = <-served:
	case <-ctx.Done():
		stopping, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		_ = server.Shutdown(stopping) // if requests are still running after stopTimeout, Close ends them
		err = <-served
	}
	_ = server.Close()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve admin requests: %w", err)
}

// section holds the routes of one subject.
type section struct {
	name   string
	routes []route
}

// mount registers the routes and the pages.
func (s *Server) mount() {
	s.sections = []section{
		{"Health", s.healthRoutes()},
		{"Clients", s.clientRoutes()},
		{"Retained messages", s.retainedRoutes()},
		{"Messages", slices.Concat(s.publishRoutes(), s.watchRoutes())},
		{"Unordered topics", s.unorderedRoutes()},
		{"History", s.historyRoutes()},
		{"Traces", s.traceRoutes()},
		{"Queues", s.queueRoutes()},
		{"Claims and timers", s.agreementRoutes()},
		{"Users", slices.Concat(s.userRoutes(), s.userRemovalRoutes(), s.mayRoutes(), s.quotaRoutes())},
		{"Bans", s.banRoutes()},
		{"Bridges", s.bridgeRoutes()},
		{
			"Cluster",
			slices.Concat(s.nodeRoutes(), s.spareRoutes(), s.memberRoutes(), s.levelRoutes(), s.timeRoutes(),
				s.foundRoutes(), s.backupRoutes()),
		},
		{"Trust", slices.Concat(s.trustRoutes(), s.trustPlanRoutes())},
		{"Followers", s.followerRoutes()},
		{"This node", slices.Concat(s.settingRoutes(), s.fileRoutes(), s.drainRoutes(), s.rebalanceRoutes())},
		{"The API", s.apiRoutes()},
	}
	s.mux = http.NewServeMux()
	for _, section := range s.sections {
		for _, rt := range section.routes {
			s.mux.Handle(rt.pattern, routeHandler{&rt, s})
		}
	}
	if s.cfg.Pages != nil {
		s.pages = s.cfg.Pages(s)
	}
}

// FallbackFile is a file in the data directory. If [DefaultAddr] was in use, the node writes there
// the address that it listens on instead.
const FallbackFile = "admin-fallback"

// LocalAddr returns the admin address for a foxmq command that was not given an address. If every
// data directory has a FallbackFile, it returns the address in the first of these files. Otherwise
// it returns [DefaultAddr].
func LocalAddr(dataDirs []string) string {
	addr := DefaultAddr
	for i, dir := range dataDirs {
		noted, err := os.ReadFile(filepath.Join(dir, FallbackFile))
		if err != nil {
			return DefaultAddr
		}
		if i == 0 {
			addr = strings.TrimSpace(string(noted))
		}
	}
	return addr
}

// serverLog passes the log lines of net/http to zap. Anybody can cause a failed TLS handshake, so
// those lines are rate-limited.
type serverLog struct {
	all, limited *zap.Logger
	listener     net.Addr
}

func (l serverLog) Write(b []byte) (int, error) {
	line := strings.TrimSpace(string(b))
	rest, handshake := strings.CutPrefix(line, "http: TLS handshake error from ")
	switch from, cause, _ := strings.Cut(rest, ": "); {
	case !handshake:
		l.all.Info(line)
	case cause == plainRequest && l.isLocal(from): // so a local command finds out that it needs TLS
	case cause != "EOF": // EOF comes from a health check that only connects
		l.limited.Info("TLS handshake failed", zap.String("remote_addr", from), zap.String("error", cause))
	}
	return len(b), nil
}

// plainRequest is how net/http calls a request without TLS.
const plainRequest = "client sent an HTTP request to an HTTPS server"

// isLocal reports whether a client's address is one of this machine.
func (l serverLog) isLocal(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	own, _, _ := net.SplitHostPort(l.listener.String())
	return host == own || net.ParseIP(host).IsLoopback()
}
