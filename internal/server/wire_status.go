package server

import (
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// poolCounts returns how many of this node's transactions wait to be ordered, and how many were
// applied. It implements trace.Pool.
func (i *Instance) poolCounts() (waiting int, applied uint64) {
	s := i.node.Status()
	return s.PoolCount, s.OrderLatency.Count()
}

// Ready implements admin.Node.
func (i *Instance) Ready() (ready bool, reason string) {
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
func (i *Instance) Index() uint64 { return i.node.Index() }

// Number returns this instance's node number. The identity's may change for the next instance.
func (i *Instance) Number() int { return i.members.Self() }

// alone reports whether the node has neither an address book nor a follower.
func (i *Instance) alone() bool { return i.backend.Alone() && i.node.Status().Machine.Followers == 0 }

// whyBehind returns what is too slow for a node that is not ready, or "".
func (i *Instance) whyBehind() string {
	if ready, _ := i.node.Ready(); ready {
		return ""
	}
	return i.monitor.Bottleneck()
}

// readStatus returns the status without the list of problems. The monitor derives the problems
// from it.
func (i *Instance) readStatus() status.Status {
	s := status.Status{
		Version: buildinfo.Version(),
		Member:  i.Number(),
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
	s.WhyNoEarlyClients = i.whyNoEarlyClients()
	s.Listeners = i.listenerStatus()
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

	s.SetLimits(i.config.Settings.Limits())
	s.AddPools(i.broker.PoolUsed, i.broker.PoolSize)
	return s
}

func (i *Instance) listenerStatus() (all []inspect.Listener) {
	open := i.broker.ListenerConnections()
	for _, l := range i.listeners.List() {
		all = append(all, inspect.Listener{
			Name:           l.Name,
			Kind:           l.Kind,
			Addresses:      l.Addresses,
			Connections:    open[l.Name],
			MaxConnections: l.MaxConnections,
		})
	}
	return all
}

func (i *Instance) reading() inspect.Reading {
	s := i.monitor.Status()
	reading := s.Reading(i.historySettings.Keep, time.Since(i.server.createdAt))
	reading.Node.History.Cramped = i.history.Cramped()
	reading.Node.Aside = s.Store.Aside
	reading.FollowerMessages = i.node.FollowerMessages()
	return reading
}

// MemberList returns the members, as this node sees them.
func (i *Instance) MemberList() admin.MemberList {
	s := i.monitor.Status()
	return s.Members(i.backend.MemberList())
}

func (i *Instance) load() drain.Load {
	limits := i.config.Settings.Limits()
	s := i.broker.Stats()
	ready, _ := i.Ready()

	return drain.Load{
		Reference: i.config.ServerReference,
		Ready:     ready,
		// Count only clients that have logged in. Otherwise anybody could make the node look full,
		// and send its clients away, by opening many connections.
		Connections:    s.Clients,
		MaxConnections: int64(limits.MaxConnections),
		QueuedBytes:    s.QueuedBytes,
		MaxQueuedBytes: int64(limits.MaxQueuedBytesTotal),
		Tables:         i.tableLoads(),
	}
}

func (i *Instance) tableLoads() map[string]drain.Table {
	open := i.broker.ListenerConnections()
	tables := map[string]drain.Table{}
	for _, l := range i.listeners.List() {
		if l.IsTable {
			tables[l.Name] = drain.Table{
				Kind:           l.Kind,
				Reference:      l.ServerReference,
				Local:          l.IsLocal(),
				Connections:    int64(open[l.Name]),
				MaxConnections: int64(l.MaxConnections),
			}
		}
	}
	return tables
}
