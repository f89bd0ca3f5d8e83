package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/join"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/clock"
)

// nodeConfig returns the configuration of the node. The store and the history must be open.
func (i *Instance) nodeConfig(now *clock.Clock) node.Config {
	id := i.id
	c := i.config.Node

	c.Self = -1
	c.Follower = i.followerNumber()
	c.Token = i.followerToken()
	c.Key = id.Key
	c.Keys = id.Founding.Keys()
	c.Domain = id.Founding.Domain()
	c.Expected, c.Proposed = id.Expected()
	c.Prove = id.Peers() || c.Expected.Number > 1

	c.HostName = i.machine.HostName
	c.Highest = i.machine.Level
	c.Pokes = i.machine.Pokes
	c.Memory = i.memory
	c.Clock = now
	c.Logger = i.log.Named("node")

	c.Disk = i.disk()
	c.Past = i.lostDataDir()
	c.HowToStartEmpty = sync.OnceValue(i.howToStartEmpty)
	c.DispatchesLocally = i.config.Broker.StallDispatchLocal
	c.CaughtUpBefore = i.caughtUpBefore()
	c.History = streamRecords{i.history, i}
	c.CheckpointPause = syncsPerCheckpoint * i.config.SyncInterval
	c.Unusable = i.server.replacing.unusable
	c.Outvoted = i.server.replacing.outvoted
	c.ReplaceFrom = i.server.replacing.from

	c.Risen = i.levelRaised
	c.KeyInUse = i.keyInUse
	c.Report = i.report
	c.Withholds = i.withholds
	c.FollowersChanged = i.revoked.Changed
	c.Dismiss = func() { i.broker.Dismiss(true) } // the broker is created later
	return c
}

// openHistory opens the store of the ordered stream. Its argument is a function that returns the
// cluster's time.
func (i *Instance) openHistory(now func() int64) *history.Store {
	dir := filepath.Join(i.id.DataDir, store.HistoryDir)
	log := i.log.Named("history")

	i.historySettings = historySettings(i.config.History, dir, log)
	age, size, _ := config.ParseRetention(i.historySettings.Keep) // already validated
	if age == 0 && size == 0 {
		i.historySettings = history.Settings{}
	}

	// After a rollback, an earlier release would remove the history if it could not read the value.
	saved := i.historySettings
	saved.Keep = config.PortableRetention(saved.Keep)
	if err := i.saves.Save(store.HistorySettings, func() error { return saved.Save(dir) }); err != nil {
		log.Warn("cannot save keep-stream; set it at the next start, too", zap.Error(err))
	}

	c := history.Config{
		Dir:     dir,
		Age:     age,
		Size:    size,
		Except:  i.historySettings.Except,
		Held:    func(m *replica.Machine) uint64 { return i.bridges.Observe(m) }, // the bridges are created later
		Now:     now,
		Room:    i.store.HistoryRoom,
		MaxDisk: i.config.Store.MaxBytes,
		Free:    i.store.Free,
		Unsaved: i.unsavedHistoryBytes(),
		Log:     log,

		Headroom:     i.store.Headroom,
		SyncInterval: i.config.SyncInterval,
	}
	if !i.id.Follower { // a follower runs no bridge, so it keeps no backlog
		c.Bridged = (*replica.Machine).Bridged
	}
	return history.Open(c)
}

// leavers returns the former members that hand their history over to this node.
func (i *Instance) leavers() []int {
	if i.id.Follower {
		return nil
	}
	return i.node.Node().Leavers()
}

// historySettings returns the given settings, or those of the last start if keep-stream is not set.
func historySettings(given history.Settings, dir string, log *zap.Logger) history.Settings {
	if given.Keep != "" {
		return given
	}

	last, err := history.LoadSettings(dir)
	if err == nil {
		_, _, err = config.ParseRetention(last.Keep)
	}
	switch {
	case err != nil:
		log.Error("keep-stream is not set and its last value is unreadable; keeping no history", zap.Error(err))
	case last.Keep != "":
		log.Warn("keep-stream is not set; using its last value. Set it to off to remove the history",
			zap.String("keep_stream", last.Keep))
	case len(given.Except) > 0:
		log.Warn("keep-stream-except has no effect without keep-stream",
			zap.String("hint", "set keep-stream, or remove keep-stream-except"))
	}

	if len(given.Except) > 0 {
		last.Except = given.Except
	}
	return last
}

// runNode runs the node and its history. The history stops after the node, so that it saves every
// applied transaction.
func (i *Instance) runNode(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	later, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()

	running.Go(func() { i.history.Run(later) })
	running.Go(func() { i.filler.Run(later) })
	return i.node.Run(ctx, i.broker)
}

func (i *Instance) openStore() (*store.Store, error) {
	id := i.id
	log := i.log

	c := i.config.Store
	c.Dir = id.DataDir
	c.Logger = log.Named("store")
	c.FS = i.machine.FS
	c.Boot = i.machine.Boot
	c.Level = cmp.Or(i.machine.Level, level.Highest)
	c.Replicated = id.Peers()
	c.StopOnDamage = id.Dispensable()
	c.Ours = id.Ours
	c.First = id.First
	c.Used = func() {
		// The directory may be read-only; then only the peers know that this node had data.
		if err := i.saves.Save(id.HistoryFile(), id.Remember); err != nil {
			log.Info("cannot note beside the key that this node has data", zap.Error(err))
		}
	}

	s, err := store.Open(c)
	if err != nil {
		return nil, err
	}

	err = i.saves.Save(store.IdentityFile, func() error { return saveIdentity(s, id) })
	switch {
	case err != nil && id.Moved():
		return nil, errors.Join(err, s.Close())
	case err != nil: // keep running, since the disk may only be full
		log.Error("this node's identity is not saved; do not change the address book before it is", zap.Error(err))
	}
	return s, nil
}

// saveIdentity records in the data directory which node owns it. If members' addresses have
// changed, it also marks the directory so that release 0.1.0 refuses to open it: with the
// new addresses, that release would mistake it for another cluster's.
func saveIdentity(s *store.Store, id *identity.Identity) error {
	return errors.Join(s.SetMoved(id.Moved()), id.Save())
}

// disk returns the store, or a benchmark's wrapper of it.
func (i *Instance) disk() node.Disk {
	if i.config.WrapDisk != nil {
		return i.config.WrapDisk(i.store)
	}
	return i.store
}

// lostDataDir detects that this node has lost its data: the data directory is empty, but an earlier
// one was moved aside, or a note beside the key file shows that one existed. It returns where the
// data was, or "" if there is no sign of a loss.
func (i *Instance) lostDataDir() string {
	r := i.store.Recovered()
	if !r.Empty || i.id.Book() == nil || i.id.Follower {
		return ""
	}
	return cmp.Or(r.Lost, i.id.Past())
}

// levelRaised makes gossip refuse peers that do not support the new machine level.
func (i *Instance) levelRaised(uint64) {
	i.gossip.Raise()
	i.logins.Removed.Wake()
}

// keyInUse reports whether another process uses this node's key.
func (i *Instance) keyInUse() bool { return i.gossip.Stats().Doubles > 0 }

// newLiveness returns the monitor that finds absent and lagging nodes. The broker must exist.
func (i *Instance) newLiveness() *liveness.Monitor {
	c := i.config.Liveness
	c.Node = i.node
	c.Members = i.members
	c.Dismiss = i.broker.Dismiss
	c.Log = i.log.Named("node")
	if i.id.Follower {
		c.Follower = i.node.Relay()
	}
	return liveness.New(c)
}

// newTransport returns the gossip transport. The node must exist.
func (i *Instance) newTransport() (*gossip.Transport, error) {
	id := i.id
	c := gossip.Config{
		Cluster:    id.Founding,
		Key:        id.Key,
		Follows:    id.Follower,
		Questions:  i.members,
		QueueBytes: i.gossipQueueBytes(),
		Log:        i.log.Named("gossip"),

		ServeBypass: i.serveBypass,
	}
	if id.Follower {
		return gossip.New(c) // it dials from a free port, so a host can run several
	}

	expected, _ := id.Expected()
	c.Empty = i.store.Empty() && expected.Number == 1
	c.Holds = func() bool { return !i.store.Empty() }
	c.Absent = i.node.Absent
	c.Followers = join.Gate(i.node)
	c.FollowerBytes = i.followerBytes()

	c.Listen = i.config.ClusterAddr
	if c.Listen == "" && id.Book() != nil {
		c.Listen = id.Locate([]membership.Member{{Key: &id.Key.PublicKey}})[0].Addr
	}
	return gossip.New(c)
}

// newMembers returns the client and server for queries between nodes.
func (i *Instance) newMembers() *rpc.Members {
	c := rpc.Config{
		Self:    i.id.Self,
		Numbers: func() []int { return membership.Numbers(i.node.Node().List().Members) },
		Request: func(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
			return i.node.Node().Request(ctx, peer, request)
		},
		MayOrder: func(member int) bool { return i.node.Trust().IsAdministrator(member) },
	}
	if !i.id.Follower {
		// The transport is created later.
		c.RequestFollower = func(ctx context.Context, number int, request []byte) (io.ReadCloser, error) {
			return i.gossip.RequestFollower(ctx, number, request)
		}
	}
	return rpc.New(c)
}

// syncsPerCheckpoint relates checkpoints to Options.SyncInterval. One writes as much as dozens of syncs.
const syncsPerCheckpoint = 30
