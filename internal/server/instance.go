package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/backend"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/join"
	"github.com/foxmq/foxmq/internal/join/peers"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/backup/schedule"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/node/revoked"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/unordered"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// drainTimeout limits how long a stopping node waits until it has applied all acknowledged messages
// and its clients' disconnections are ordered. Waiting lets the other nodes publish those clients'
// wills now, and not only when this node starts again.
const drainTimeout = 5 * time.Second

// Instance holds the parts of a node, which start and stop together. A Server has a new instance
// after each internal restart. The files wire_*.go create the parts and connect them.
type Instance struct {
	server  *Server
	config  *Config
	log     *zap.Logger
	id      *identity.Identity
	machine platform.Platform
	memory  *memory.Gauge
	running context.Context // ends when the parts that read configuration files stop
	stopped context.CancelFunc

	logins          *login.Logins
	users           *users.Store // this store and the next two are those of logins
	clusterUsers    *replicated.Store
	sources         *sources.Sources
	guard           *iplimit.Guard
	repeats         repeats.Tracker
	saves           *files.Retrier // for the files that the node can start without
	store           *store.Store
	space           *capacity.Disk
	history         *history.Store
	historySettings history.Settings
	filler          *history.Filler
	node            *node.Host
	gossip          *peers.Network
	mesh            *unordered.Mesh
	broker          *broker.Broker
	bridges         *bridge.Bridges
	listeners       *listener.Set // for MQTT clients
	admin           *admin.Server // nil if the admin listener is off
	backend         *backend.Parts
	tokens          *tokens.Store // the tokens for the admin listener
	members         *rpc.Members
	cluster         *inspect.Cluster
	routes          *inspect.Routes
	monitor         *status.Monitor
	losses          *status.LossKeeper
	offload         drain.Node
	rebalancer      *drain.Rebalancer
	liveness        *liveness.Monitor
	tracer          *trace.Tracer
	locator         *join.Locator
	backups         *schedule.Schedule // nil if the node writes none by itself

	digests        *access.Digester
	accessExchange *access.Exchange
	askHidden      *hiddenQuestion

	revoked    *revoked.List
	voter      *trustvote.Voter
	othersKeys *identity.KeySearch
}

// open opens the data directory and creates the parts. After an error nothing is open.
func (s *Server) open(id *identity.Identity, machine platform.Platform) (*Instance, error) {
	i := &Instance{server: s, config: &s.config, log: s.log, id: id, machine: machine, sources: s.sources}
	i.running, i.stopped = context.WithCancel(context.Background())
	i.saves = files.NewRetrier(i.log)
	id.Saves = i.saves
	i.digests = access.NewDigester(i.accessContent)
	i.memory = memory.NewGauge(i.config.memoryLimit(machine))
	i.guard = i.newGuard()

	err := i.checkBackupDir()
	if err != nil {
		return nil, err
	}

	err = i.openLogins()
	if err != nil {
		return nil, err
	}
	i.warnOfOpenLogins()
	i.warnAlone()

	i.readLosses()
	i.store, err = i.openStore()
	if err != nil {
		return nil, err
	}

	err = i.openRemovedUsers()
	if err == nil {
		err = i.connectParts()
	}
	if err == nil {
		err = i.listen()
	}
	if err != nil {
		return nil, errors.Join(err, i.store.Close())
	}
	return i, nil
}

func (i *Instance) newGuard() *iplimit.Guard {
	c := i.config.Guard
	c.Repeats = &i.repeats
	c.Log = i.log.Named("mqtt::guard")
	return iplimit.New(c)
}

func (i *Instance) warnAlone() {
	if i.id.Alone && (i.id.Founding == nil || !i.id.Peers()) {
		i.log.Warn("no address book, this node is alone", zap.String("config_dir", i.config.Dir))
	}
}

// connectParts creates the node, the gossip transport, the broker and the parts around them, and
// connects them to each other.
func (i *Instance) connectParts() error {
	id := i.id
	i.gossip = peers.New(id, i.log)
	now := clock.New(clock.Config{Dir: id.DataDir, Logger: i.log.Named("clock"), ReadMachine: i.machine.Clock})
	i.history = i.openHistory(now.Reached)
	i.space = &capacity.Disk{Store: i.store, History: i.history.Removable}

	var err error
	i.revoked, err = revoked.Open(i.log.Named("node"), id.RevokedFiles()...)
	if err != nil {
		return err
	}
	i.revoked.Saves = i.saves

	i.node, err = node.NewHost(i.nodeConfig(now), i.gossip)
	if err != nil {
		return err
	}

	i.voter = i.newVoter()
	i.othersKeys = i.newKeySearch()
	i.mesh = i.newMesh()
	i.members = i.newMembers()
	i.accessExchange = i.newAccessExchange()
	i.askHidden = i.defineHiddenQuestion()
	i.connectLogins()
	i.filler = history.NewFiller(i.history, i.members, i.leavers, i.node.Do)
	i.tracer = trace.New(i.members, i.node.Graph(), i.poolCounts)
	i.locator = join.NewLocator(id, i.members, i.log.Named("join"))

	transport, err := i.newTransport()
	if err != nil {
		return err
	}
	i.gossip.Attach(transport, i.node.FollowersExpected())

	i.broker, err = i.newBroker()
	if err != nil {
		return err
	}
	i.losses = i.newLossKeeper()
	i.node.Pool().Expect(i.broker.ExpectedTime)
	i.bridges = i.newBridges(time.Unix(0, now.Time()).Add(now.SetBack()))
	i.liveness = i.newLiveness()
	i.backups = i.newBackups()
	i.config.Settings.Apply(i.broker, i.node.Pool(), i.memory.Limit())
	i.createAdminParts()

	i.log.Info("starting node", zap.Int("node", id.Self), zap.Int("members", len(i.backend.MemberList().Members)),
		zap.String("version", buildinfo.Version()), zap.String("data_dir", id.DataDir))
	return nil
}

// listenerConfig returns the part of the listeners' configuration that needs no running node.
func (i *Instance) listenerConfig() listener.Config {
	c := i.config.Listeners
	c.Key = i.id.Key
	c.KeyDir = i.id.KeyDir
	c.Node = i.id.Self
	return c
}

// listen opens the listeners, so that an address in use is an error before anything runs.
func (i *Instance) listen() error {
	c := i.listenerConfig()
	c.Guard = i.guard
	c.Saves = i.saves
	c.Repeats = &i.repeats
	c.Silent = i.logins.Silent
	c.Network = i.machine.Network
	c.Recheck = i.accessFilesChanged

	var err error
	i.listeners, err = listener.Open(c)
	if err != nil {
		return cmp.Or(i.config.checkAddresses(), err) // otherwise the node would blame its own process
	}

	if i.config.Listeners.AdminAddr != "" {
		i.admin, err = i.openAdmin()
		if err != nil {
			i.listeners.Close()
			return cmp.Or(i.config.checkAddresses(), err)
		}
		i.admin.FitMemory(i.memory.Limit())
	}
	return nil
}

// run runs the parts until ctx ends or a part fails, and returns when all their goroutines have
// ended. The broker stops first and disconnects its clients. The other parts stop when the node
// has applied its pending transactions, or after drainTimeout. If the node is still restoring its
// state from disk, it has no pending transactions and its clients are blocked on it, so all parts
// stop at once.
func (i *Instance) run(ctx context.Context, inside *listener.Handoff) error {
	group, groupCtx := errgroup.WithContext(context.WithoutCancel(ctx))
	core, stopCore := context.WithCancel(groupCtx)
	defer stopCore()
	context.AfterFunc(core, i.stopped)

	// The front, which serves clients, stops before the core, which orders their last commands.
	front, stopFront := context.WithCancel(groupCtx)
	defer context.AfterFunc(ctx, func() {
		stopFront()
		if !i.node.Restored() {
			stopCore()
		}
	})()

	group.Go(func() error { return i.runNode(core) })
	group.Go(func() error { return i.store.Run(core) })
	group.Go(func() error { return i.logins.RunFiles(core, i.accessFilesChanged) })
	group.Go(func() error { return i.sources.Run(core, i.accessFilesChanged) })
	group.Go(func() error { return i.clusterUsers.Run(core) })
	group.Go(func() error { return i.tracer.Run(core) })
	group.Go(func() error { return i.id.Watch(core, i.log, i.updateAddresses) })
	group.Go(func() error { i.server.asked.Run(core, i.node); return nil })
	group.Go(func() error { i.server.expiry.Run(core, i.digests.Renew); return nil })
	group.Go(func() error { i.voter.Run(core); return nil })
	group.Go(func() error { i.othersKeys.Run(core); return nil })
	group.Go(func() error { i.mesh.Run(core); return nil })
	group.Go(func() error { i.bridges.Run(core); return nil })
	group.Go(func() error { i.liveness.Run(core); return nil })
	group.Go(func() error { i.watchMemory(core); return nil })
	group.Go(func() error { i.followMemory(core); return nil })
	group.Go(func() error { i.monitor.Run(core); return nil })
	group.Go(func() error { i.saves.Run(front); return nil })
	group.Go(func() error { i.losses.Run(core); return nil })
	group.Go(func() error { i.cluster.Run(core); return nil })
	group.Go(func() error { i.server.offloader.Run(front, i.offload); return nil })
	group.Go(func() error { i.rebalancer.Run(front); return nil })
	group.Go(func() error { return i.gossip.Run(core) })
	group.Go(func() error { return i.gossip.UpdateBook(core) })
	group.Go(func() error { status.LogMissing(core, i.node, i.backend.MemberList(), i.log); return nil })
	group.Go(func() error { i.logins.Removed.Run(core, i.node.CaughtUp()); return nil })
	group.Go(func() error { i.noteCatchUp(core); return nil })
	group.Go(func() error { i.digestAccess(core); return nil })
	if i.id.Follower {
		group.Go(func() error { return i.locator.Run(core, i.gossip.Transport) })
	} else {
		group.Go(func() error { i.accessExchange.Run(core); return nil })
		group.Go(func() error { i.revoked.Run(core, i.node, i.mayRevokeAgain); return nil })
	}
	if i.backups != nil {
		group.Go(func() error { i.backups.Run(front); return nil })
	}
	i.runListeners(core, group)

	group.Go(func() error {
		defer stopCore()
		err := i.broker.Run(front, append(i.listeners.All(), inside.Listen())...)
		i.bridges.Leave()

		drain, cancel := context.WithTimeout(core, drainTimeout)
		defer cancel()
		i.node.Drain(drain)
		return err
	})

	err := group.Wait()
	i.losses.Flush()
	i.log.Info("stopped")
	return errors.Join(err, i.store.Close())
}

// runListeners runs the admin listener, and the background work of all listeners, until ctx ends.
func (i *Instance) runListeners(ctx context.Context, group *errgroup.Group) {
	if i.admin != nil {
		group.Go(func() error {
			defer tokens.RemoveAddr(i.id.DataDir)
			return i.admin.Run(ctx)
		})
		group.Go(func() error { i.runTokens(ctx); return nil })
	}
	i.listeners.Run(ctx, group)
}

// reload reads the configuration files again.
func (i *Instance) reload() {
	i.listeners.Reload(i.running)
	i.users.Reload(i.running)
	i.sources.Reload(i.running)
	i.server.asked.Reload(i.running)
	i.server.expiry.Reload(i.running)
	i.voter.Reload(i.running)
	i.id.Reload(i.running)
	if i.admin != nil {
		i.tokens.Reload(i.running)
	}
}

// updateAddresses applies the addresses of a changed address book.
func (i *Instance) updateAddresses() error {
	if err := saveIdentity(i.store, i.id); err != nil {
		return err
	}
	i.gossip.Move(i.id.Book())
	return nil
}
