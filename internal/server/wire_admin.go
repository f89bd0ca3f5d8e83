package server

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"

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
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

func (i *Instance) openAdmin() (*admin.Server, error) {
	cfg := admin.Config{
		Addr:         i.config.Listeners.AdminAddr,
		Network:      i.machine.Network,
		Node:         i,
		Logger:       i.log.Named("admin"),
		Status:       func() any { return i.monitor.Status() },
		PublicStatus: func() any { return new(i.monitor.Status()).Public() },
		Metrics:      status.NewCollector(i.monitor.Status),
		Cluster:      i.cluster,
		Routes:       i.routes,
		Members:      i.MemberList,
		Settings:     i.config.Settings,
		Configured:   i.configured,
		ConfigDir:    i.config.Dir,
		Offloader:    &i.server.offloader,
		Rebalancer:   i.rebalancer,
		Tracer:       i.tracer,
		Graph:        i.node.Graph(),
		Bridges:      i.bridges,
		Host:         i.node,
		Broker:       i.broker,
		Invite:       i.Invite,
		Hidden:       i.hiddenUsers,
		History:      i.history,
		KeepStream:   i.historySettings.Keep,
		Dial:         func(ctx context.Context) (net.Conn, error) { return i.server.Dial(ctx, "admin") },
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

// listenAdmin opens the admin listener with its tokens and certificate. With AdminFallback it takes
// a free port if the default port is in use.
func (i *Instance) listenAdmin(cfg admin.Config) (*admin.Server, error) {
	if err := i.openTokens(&cfg); err != nil {
		return nil, err
	}
	cfg.TLS = i.listeners.AdminTLS()

	s, err := admin.Listen(cfg)
	if err != nil && i.config.AdminFallback {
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
func (i *Instance) saveForCommands(addr string, generatedToken bool) {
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
func (i *Instance) saveFallbackAddr(addr string) error {
	path := filepath.Join(i.id.DataDir, admin.FallbackFile)
	if i.config.AdminFallback && addr != admin.DefaultAddr {
		return i.saves.Write(files.File{Path: path, Data: []byte(addr + "\n"), Mode: 0o644})
	}
	return files.UnlessMissing(os.Remove(path))
}

// adminToken returns the token that the operator has set, or "". It fails if there is none and the
// admin address is not loopback.
func (c *Config) adminToken() (string, error) {
	token, err := config.Token(c.AdminToken, c.AdminTokenFile)
	if err != nil || c.Listeners.AdminAddr == "" {
		return token, err
	}
	_, err = admin.Resolve(c.Listeners.AdminAddr, token == "")
	return token, hint.On(err, admin.ErrPublic,
		"--admin-token-file FILE or FOXMQ_ADMIN_TOKEN sets a token; --admin-addr 127.0.0.1:9883 is for this machine alone")
}

// openTokens loads the tokens of the admin listener into cfg. If the operator has set none, the
// node generates its own. After an internal restart it goes on with the token that was in force,
// since the file may be missing or wrong.
func (i *Instance) openTokens(cfg *admin.Config) (err error) {
	cfg.Open = i.config.AdminToken == "" && i.config.AdminTokenFile == ""
	if i.server.token == "" {
		i.server.token, err = i.config.adminToken()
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

	i.tokens, err = tokens.Open(i.server.token, filepath.Join(i.config.Dir, config.TokensFile), cfg.Logger)
	if file := cmp.Or(i.config.AdminTokenFile, cfg.TokenFile); file != "" {
		i.tokens.FollowOwn(file, cfg.Open)
	}
	cfg.Identify = i.tokens.Identify
	return err
}

// runTokens reloads the tokens until ctx ends, and leaves the node's own to the next instance.
func (i *Instance) runTokens(ctx context.Context) {
	i.tokens.Run(ctx)
	i.server.token = i.tokens.OwnToken()
}

// createAdminParts creates the parts that supply the admin API with data. Other members query them,
// so they exist even without an admin listener.
func (i *Instance) createAdminParts() {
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
