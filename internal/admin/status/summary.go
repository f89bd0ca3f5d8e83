package status

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
)

// Limits are the settings that limit a node as a whole.
type Limits struct{ MaxConnections, MaxPendingBytes, MaxQueuedBytesTotal int }

// The names of those settings.
const (
	limitConnections = "max-connections"
	limitPending     = "max-pending-bytes"
	limitQueued      = "max-queued-bytes-total"
)

// Reading returns the part of the status that is sent to other nodes.
func (s *Status) Reading(keepStream string, uptime time.Duration) inspect.Reading {
	b := &s.Broker
	n := inspect.Node{
		Node: s.Member, Version: s.Version, Ready: s.Ready, Reason: s.Reason, Uptime: uptime.Milliseconds(), Index: s.Node.Index,
		Round: s.Node.Round, Level: s.Node.Level.Level, Peers: s.Node.Connected, Connections: b.Clients,
		Memory: s.Memory.Resident, DiskFree: s.Store.DiskFree, Limits: s.Limits, Problems: s.Problems,
		History: &inspect.Stream{Keep: keepStream, Bytes: s.History.Bytes, First: s.History.First, Missing: s.History.Missing},
	}
	if n.Memory < 0 {
		n.Memory = s.Memory.Heap
	}
	return inspect.Reading{
		Node: n, Received: b.Received, Sent: b.Delivered, Dropped: b.QueueDropped, Order: s.Node.OrderLatency, Delivery: b.DeliveryLatency,
	}
}

// SetLimits fills in the use of the node's own limits and of the cluster's.
func (s *Status) SetLimits(own Limits) {
	used, most := &s.Node.Machine, &replica.DefaultLimits
	replicated := func(name string, used, most int, bytes bool) inspect.Limit {
		return inspect.Limit{Name: name, Used: int64(used), Max: int64(most), Bytes: bytes, Cluster: true}
	}
	s.Limits = []inspect.Limit{
		{Name: limitConnections, Used: s.Broker.Connections, Max: int64(own.MaxConnections)},
		{Name: limitPending, Used: int64(s.Node.PoolBytes), Max: int64(own.MaxPendingBytes), Bytes: true},
		{Name: limitQueued, Used: s.Broker.QueuedBytes, Max: int64(own.MaxQueuedBytesTotal), Bytes: true},
		replicated("retained messages", used.Retained, most.Retained, false),
		replicated("size of retained messages", used.RetainedBytes, most.RetainedBytes, true),
		replicated("lasting sessions", used.Sessions, most.Sessions, false),
		replicated("size of wills", used.SessionBytes, most.SessionBytes, true),
		replicated("waiting deliveries", used.Queued, most.Queued, false),
		replicated("size of waiting deliveries", used.QueuedBytes, most.QueuedBytes, true),
		replicated("queues", used.WorkQueues, most.WorkQueues, false),
		replicated("bans", used.Bans, most.Bans, false),
		replicated("users", used.Entries, most.Entries, false),
		replicated("size of users", used.EntryBytes, most.EntryBytes, true),
	}
}

// use returns how much of a limit is used, in per cent.
func (s *Status) use(name string) int {
	for _, l := range s.Limits {
		if l.Name == name {
			return percent(l.Used, l.Max)
		}
	}
	return 0
}

// SeenAs returns this node's view of a member, or zero if the status has none.
func (s *Status) SeenAs(member int) node.PeerStatus {
	if i := slices.IndexFunc(s.Node.Peers, func(p node.PeerStatus) bool { return p.Member == member }); i >= 0 {
		return s.Node.Peers[i]
	}
	return node.PeerStatus{}
}

// Members returns the members of a list as the node sees them.
func (s *Status) Members(l *membership.List) admin.MemberList {
	n := l.Size()
	list := admin.MemberList{Faulty: n.Faulty(), Quorum: n.Quorum(), Index: s.Node.Index, List: s.Node.List}
	for _, member := range l.Members {
		m := s.member(member.Number)
		m.Key, m.Address = addressbook.Fingerprint(member.Key), member.Addr
		list.Members = append(list.Members, m)
	}
	return list
}

func (s *Status) member(number int) admin.Member {
	if number == s.Member {
		return admin.Member{Node: number, Self: true, Connected: true, Speaks: s.Node.Level.Speaks}
	}
	m := admin.Member{Node: number}
	if i := slices.IndexFunc(s.Peers, func(p gossip.PeerStatus) bool { return p.Member == number }); i >= 0 {
		p := &s.Peers[i]
		m.Connected, m.Seconds, m.RTT = p.Connected, int64(p.For.Seconds()), milliseconds(p.RTT)
	}
	p := s.SeenAs(number)
	m.Lag, m.Speaks, m.Forks, m.Unresponsive = p.Lag, p.Speaks, p.Forks, p.Unresponsive
	if p.ClockAhead != nil {
		m.ClockAhead = milliseconds(*p.ClockAhead)
	}
	return m
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
