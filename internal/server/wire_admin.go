package foxmq

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/backend"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/admin/web"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

func (i *instance) openAdmin() (*admin.Server, error) {
	cfg := admin.Config{
		Addr:         i.options.AdminAddr,
		Network:      i.machine.Network,
		Node:         i,
		Logger:       i.log.Named("admin"),
		Status:       func() any { return i.monitor.Status() },
		PublicStatus: func() any { return new(i.monitor.Status()).Public() },
		Metrics:      status.NewCollector(i.monitor.Status),
		Cluster:      i.cluster,
		Routes:       i.routes,
		Members:      i.memberList,
		Settings:     &i.server.limits,
		Configured:   i.configured,
		ConfigDir:    i.options.Dir,
		Offloader:    &i.server.offloader,
		Rebalancer:   i.rebalancer,
		Tracer:       i.tracer,
		Graph:        i.node.Graph(),
		Bridges:      i.bridges,
		Host:         i.node,
		Broker:       i.broker,
		Invite:       i.invite,
		Hidden:       i.hiddenUsers,
		History:      i.history,
		KeepStream:   i.historySettings.Keep,
		Dial:         func(ctx context.Context) (net.Conn, error) { return i.server.dial(ctx, "admin") },
		Pages:        func(api *admin.Server) http.Handler { return web.New(api, &i.server.sessions) },

		Trust:            i.trustReport,
		Refusal:          i.voter.Refusal,
		AskAdministrator: i.onlyOnAdministrators,
		IsRestrictedHost: i.isRestrictedHost,
	}

	if i.id.Follower {
		cfg.AskMember = i.onlyOnMembers
	}
	i.backend.Configure(&cfg)
	cfg.Note = func() string {
		if i.alone() {
			return status.AloneNote
		}
		if i.id.Follower {
			return i.whyBehind()
		}
		return ""
	}
	return i.listenAdmin(cfg)
}

// whyBehind returns what is too slow for a node that is not ready, or "".
func (i *instance) whyBehind() string {
	if ready, _ := i.node.Ready(); ready {
		return ""
	}
	return i.monitor.Bottleneck()
}

// listenAdmin opens the admin listener with its tokens and certificate. With AdminFallback it takes
// a free port if the default port is in use.
func (i *instance) listenAdmin(cfg admin.Config) (*admin.Server, error) {
	if err := i.openTokens(&cfg); err != nil {
		return nil, err
	}
	cfg.TLS = i.listeners.AdminTLS()

	s, err := admin.Listen(cfg)
	if err != nil && i.options.AdminFallback {
		holder := listener.PortHolder(err)
		host, _, _ := net.SplitHostPort(admin.DefaultAddr)
		cfg.Addr = net.JoinHostPort(host, "0")
		s, err = admin.Listen(cfg)
		if err == nil {
			const advice = "name it to commands with --admin-addr, or start the node with a port of your choice"
			cfg.Logger.Warn("the default admin port is taken, so this node listens on a free one",
				zap.Stringer("admin_addr", s.Addr()), zap.String("taken_by", holder), zap.String("hint", advice))
		}
	}
	if err != nil {
		return nil, listener.ExplainInUse(err, "admin-addr")
	}

	i.saveForCommands(s.Addr().String(), cfg.Open)
	return s, nil
}

// saveForCommands writes what the foxmq commands look for in the data directory: the admin address,
// and the token if the node has generated it. A failure is only logged.
func (i *instance) saveForCommands(addr string, generatedToken bool) {
	dir := i.id.DataDir
	if generatedToken {
		saveToken := func() error { return tokens.Save(dir, i.tokens.OwnToken(), addr) }
		if err := i.saves.Save(tokens.OwnFile, saveToken); err != nil {
			i.log.Error("cannot save the admin token; set one with --admin-token-file", zap.Error(err))
		}
	} else {
		// Without this note, commands still give the configured token to the configured address.
		_ = i.saves.Save(tokens.AddrFile, func() error { return tokens.SaveAddr(dir, addr) })
	}

	if err := i.saveFallbackAddr(addr); err != nil {
		i.log.Named("admin").Warn("cannot note the admin address for commands; name it with --admin-addr",
			zap.Error(err))
	}
}

// saveFallbackAddr writes the admin address to a file for the foxmq commands if the listener has
// fallen back to a free port, and removes the file otherwise. The file stays when the node stops,
// so that a command meant for this node fails instead of reaching the other node that has the
// default port.
func (i *instance) saveFallbackAddr(addr string) error {
	path := filepath.Join(i.id.DataDir, admin.FallbackFile)
	if i.options.AdminFallback && addr != admin.DefaultAddr {
		return i.saves.Write(files.File{Path: path, Data: []byte(addr + "\n"), Mode: 0o644})
	}
	return files.UnlessMissing(os.Remove(path))
}

// adminToken returns the token that the operator has set, or "". It fails if there is none and the
// admin address is not loopback.
func (o *Options) adminToken() (string, error) {
	token, err := config.Token(o.AdminToken, o.AdminTokenFile)
	if err != nil || o.AdminAddr == "" {
		return token, err
	}
	_, err = admin.Resolve(o.AdminAddr, token == "")
	return token, hint.On(err, admin.ErrPublic,
		"--admin-token-file FILE or FOXMQ_ADMIN_TOKEN sets a token; --admin-addr 127.0.0.1:9883 is for this machine alone")
}

// openTokens loads the tokens of the admin listener into cfg. If the operator has set none, the
// node generates its own. After an internal restart it goes on with the token that was in force,
// since the file may be missing or wrong.
func (i *instance) openTokens(cfg *admin.Config) (err error) {
	cfg.Open = i.options.AdminToken == "" && i.options.AdminTokenFile == ""
	if i.server.token == "" {
		i.server.token, err = i.options.adminToken()
		if err != nil {
			return err
		}
	}

	if cfg.Open {
		if i.server.token == "" {
			i.server.token = tokens.Own(i.id.DataDir)
		}
		cfg.TokenFile, err = filepath.Abs(filepath.Join(i.id.DataDir, tokens.OwnFile))
		if err != nil {
			return err
		}
	}

	i.tokens, err = tokens.Open(i.server.token, filepath.Join(i.options.Dir, config.TokensFile), cfg.Logger)
	if file := cmp.Or(i.options.AdminTokenFile, cfg.TokenFile); file != "" {
		i.tokens.FollowOwn(file, cfg.Open)
	}
	cfg.Identify = i.tokens.Identify
	return err
}

// runTokens reloads the tokens until ctx ends, and leaves the node's own to the next instance.
func (i *instance) runTokens(ctx context.Context) {
	i.tokens.Run(ctx)
	i.server.token = i.tokens.OwnToken()
}

// createAdminParts creates the parts that supply the admin API with data. Other members query them,
// so they exist even without an admin listener.
func (i *instance) createAdminParts() {
	i.backend = &backend.Parts{
		ID:              i.id,
		Node:            i.node,
		Broker:          i.broker,
		History:         i.history,
		HistorySettings: i.historySettings,
		Log:             i.log,
		Logins:          i.logins,
	}

	i.monitor = status.NewMonitor(i.readStatus, i.node.Queues, i.log.Named("problems"))
	i.monitor.ShortOfProcessor = i.node.SetShortOfProcessor
	i.monitor.Processor = i.machine.Processor
	if i.machine.Processor == nil && i.machine.Clock == nil { // real processor time means nothing on a simulated clock
		i.monitor.Processor = &cores.Watch{}
	}

	i.cluster = inspect.New(inspect.Config{
		State:    i.node,
		Broker:   i.broker,
		Members:  i.members,
		Reading:  i.reading,
		Problems: i.problems,
		Troubled: i.troubledFollowers,

		OwnProblems: i.ownProblems,
	})
	i.routes = inspect.NewRoutes(i.members, i.mesh, i.node.Index)
	i.monitor.State = i.cluster
	i.monitor.Asked = i.server.asked.Wanted
	if i.id.Follower {
		i.monitor.Checked = i.informMembers
	} else {
		i.monitor.Followers = i.node.Followers
	}

	i.offload = drain.Node{
		Load:    i.load,
		Shed:    i.broker.Shed,
		Ready:   i.Ready,
		NewPass: func(all bool) (drain.Pass, error) { return i.broker.NewPass(all) },
		Confirm: i.node.Confirm,
		Others:  drain.ShareLoad(i.members, i.load),
		Log:     i.log.Named("offload"),

		NoOffloading: i.id.Follower,
	}
	i.rebalancer = drain.NewRebalancer(i.offload)
}

// poolCounts returns how many of this node's transactions wait to be ordered, and how many were
// applied. It implements trace.Pool.
func (i *instance) poolCounts() (waiting int, applied uint64) {
	s := i.node.Status()
	return s.PoolCount, s.OrderLatency.Count()
}

// Ready implements admin.Node.
func (i *instance) Ready() (ready bool, reason string) {
	if i.server.offloader.Progress().Draining {
		return false, drain.Reason
	}
	if ready, reason := i.node.Ready(); !ready {
		return false, reason
	}

	reason = i.refusal(false)
	return reason == "", reason
}

// Index implements admin.Node.
func (i *instance) Index() uint64 { return i.node.Index() }

// number returns this instance's node number. The identity's may change for the next instance.
func (i *instance) number() int { return i.members.Self() }

// alone reports whether the node has neither an address book nor a follower.
func (i *instance) alone() bool { return i.backend.Alone() && i.node.Status().Machine.Followers == 0 }

// readStatus returns the status without the list of problems. The monitor derives the problems
// from it.
func (i *instance) readStatus() status.Status {
	s := status.Status{
		Version: buildinfo.Version(),
		Member:  i.number(),
		Alone:   i.alone(),
		Node:    i.node.Status(),
		Broker:  i.broker.Stats(),
		Memory:  status.ReadMemory(i.memoryUsage()),
		Disk:    inspect.Disk(i.space.Usage()),
		Users:   i.users.Stats(),
		Guard:   i.guard.Stats(),
		Closes:  i.repeats.Totals(),
		Loops:   i.repeats.Loops(),
		Doors:   i.listeners.Stats(),
		Store:   status.SummarizeStore(i.store.Stats()),
		QUIC:    i.listeners.QUIC(),
		Sources: i.sources.Status(),
		History: i.history.Stats(),
	}

	s.Ready, s.Reason = i.Ready()
	s.Bridges = i.bridges.RedactedStatus()
	s.Stuck = i.broker.StuckClients()
	s.Losses = i.broker.Losses().Snapshot()
	s.Configuration = i.configuration()
	s.Trust = i.trustFacts()
	s.Unordered = status.Unordered{
		Filters:        len(i.node.Unordered().Filters()),
		UnorderedStats: i.broker.UnorderedStats(),
		Mesh:           i.mesh.Stats(),
		Unreachable:    i.mesh.Unreachable(),
	}
	if i.id.Follower {
		s.LocalLosses = i.broker.Losses().Local()
	}
	if i.admin != nil {
		s.Admin = i.admin.Stats()
	}
	if i.backups != nil {
		s.Backups = new(i.backups.Status())
	}
	if i.gossip.HasPeers() {
		s.Peers = i.gossip.Peers()
		s.Gossip = new(i.gossip.Stats())
	}

	options := i.server.limits.options()
	s.SetLimits(options.statusLimits())
	s.AddPools(i.broker.PoolUsed, i.broker.PoolSize)
	return s
}

func (i *instance) reading() inspect.Reading {
	s := i.monitor.Status()
	reading := s.Reading(i.historySettings.Keep, time.Since(i.server.createdAt))
	reading.Node.History.Cramped = i.history.Cramped()
	reading.Node.Aside = s.Store.Aside
	reading.FollowerMessages = i.node.FollowerMessages()
	return reading
}

func (i *instance) memberList() admin.MemberList {
	s := i.monitor.Status()
	return s.Members(i.backend.MemberList())
}

func (i *instance) load() drain.Load {
	o := i.server.limits.options()
	s := i.broker.Stats()
	ready, _ := i.Ready()

	return drain.Load{
		Reference: o.ServerReference,
		Ready:     ready,
		// Count only clients that have logged in. Otherwise anybody could make the node look full,
		// and send its clients away, by opening many connections.
		Connections:    s.Clients,
		MaxConnections: int64(o.MaxConnections),
		QueuedBytes:    s.QueuedBytes,
		MaxQueuedBytes: int64(o.MaxQueuedBytesTotal),
	}
}
