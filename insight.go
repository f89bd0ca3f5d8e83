package foxmq

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// newMembers returns the way to ask the members, who ask this node too whether it has an admin listener or not.
func (i *instance) newMembers() *rpc.Members {
	return rpc.New(rpc.Config{
		Self: i.id.Self, Numbers: i.numbers,
		Request: func(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
			return i.node.Node().Request(ctx, peer, request)
		},
	})
}

// numbers returns the numbers of the members.
func (i *instance) numbers() []int { return membership.Numbers(i.node.Node().List().Members) }

// defineQuestions makes the parts that ask the members and answer them.
func (i *instance) defineQuestions() {
	i.monitor = status.NewMonitor(i.readStatus, workQueues{i}.List, i.log.Named("problems"))
	i.cluster = inspect.New(inspect.Config{State: i.node, Broker: i.broker, Members: i.members, Reading: i.reading, Problems: i.problems})
	i.offload = drain.Node{
		Load: i.load, Shed: i.broker.Shed, Confirm: i.node.Confirm, Others: drain.Share(i.members, i.load), Log: i.log.Named("offload"),
	}
}

// pooled is a trace.Pool.
func (i *instance) pooled() (waiting int, applied uint64) {
	s := i.node.Status()
	return s.PoolCount, s.OrderLatency.Count()
}

// Ready implements admin.Node.
func (i *instance) Ready() (ready bool, reason string) {
	if i.server.offloader.Progress().Draining {
		return false, "draining"
	}
	return i.node.Ready()
}

// Index implements admin.Node.
func (i *instance) Index() uint64 { return i.node.Index() }

// status returns all that the node says about itself.
func (i *instance) status() status.Status { return i.monitor.Status() }

// readStatus returns the status without the problems, which the monitor finds in it.
func (i *instance) readStatus() status.Status {
	s := status.Status{
		Version: buildinfo.Version(), Member: i.id.Self, Alone: i.alone(), Node: i.node.Status(), Broker: i.broker.Stats(),
		Memory: status.ReadMemory(), Users: i.users.Stats(), Guard: i.guard.Stats(), Doors: i.listeners.Stats(),
		Store: status.OfStore(i.store.Stats()), QUIC: i.listeners.QUIC(), Sources: i.sources.Status(), History: i.history.Stats(),
	}
	s.Ready, s.Reason = i.Ready()
	s.Bridges, s.Losses = i.bridges.DiscreetStatus(), i.broker.Losses().Snapshot()
	if i.admin != nil {
		s.Admin = i.admin.Stats()
	}
	if i.gossip.any() {
		s.Peers, s.Gossip = i.gossip.Peers(), new(i.gossip.Stats())
	}
	s.SetLimits(new(i.server.limits.options()).statusLimits())
	return s
}

// problems returns what is wrong in the whole cluster.
func (i *instance) problems(ctx context.Context, nodes inspect.Nodes) []inspect.Problem {
	return status.ClusterProblems(i.id.Self, nodes, sync.OnceValue(func() bridge.Overview { return i.bridges.List(ctx).Discreet() }))
}

func (i *instance) reading() inspect.Reading {
	return new(i.status()).Reading(i.kept.Keep, time.Since(i.server.made))
}

func (i *instance) memberList() admin.MemberList { return new(i.status()).Members(i.list()) }

func (i *instance) load() drain.Load {
	o, s := i.server.limits.options(), i.broker.Stats()
	ready, _ := i.Ready()
	return drain.Load{
		Reference: o.ServerReference, Ready: ready,
		// Connections without a login do not count: whoever opens many must not drive out those who have one.
		Connections: s.Clients, MaxConnections: int64(o.MaxConnections),
		QueuedBytes: s.QueuedBytes, MaxQueuedBytes: int64(o.MaxQueuedBytesTotal),
	}
}
