// Package status builds a node's report about itself: JSON for /status, and metrics for /metrics.
// It also has the list of all kinds of problems (kinds.go). A Monitor finds them in a node's
// status, and Merge combines the problems of several nodes.
package status

import (
	"fmt"
	"os"
	rtmetrics "runtime/metrics"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/backup/schedule"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// Status is the body of /status. Every number in it or in one of its parts needs a metric in
// a file table_*.go; a test checks that.
type Status struct {
	Version string              `json:"version"`
	Member  int                 `json:"member"` // this node's number, also if it is a follower
	Ready   bool                `json:"ready"`
	Reason  string              `json:"reason,omitempty"` // why it is not ready
	Alone   bool                `json:"alone"`            // no address book and no follower: see AloneNote
	Node    node.Status         `json:"node"`
	Peers   []gossip.PeerStatus `json:"peers"`
	Gossip  *gossip.Stats       `json:"gossip,omitempty"` // nil: the node is alone
	Broker  broker.Stats        `json:"broker"`
	Users   users.Stats         `json:"users"`
	Sources []sources.Status    `json:"sources"`
	Bridges []bridge.Status     `json:"bridges"`
	Guard   iplimit.Stats       `json:"guard"`
	Doors   listener.Stats      `json:"doors"`
	QUIC    *quic.Stats         `json:"quic,omitempty"` // nil: the QUIC listener is off
	Admin   admin.Stats         `json:"admin"`
	History history.Stats       `json:"history"`
	Memory  Memory              `json:"memory"`
	Disk    inspect.Disk        `json:"disk"`            // zero if the space is unknown
	Store   *Store              `json:"store,omitempty"` // nil: the node stores nothing on disk

	Load *inspect.Load `json:"load,omitempty"` // nil: the node runs an earlier release, or has just started

	Listeners []inspect.Listener `json:"listeners,omitempty"` // nil: it has none, or runs an earlier release

	Unordered Unordered `json:"unordered"`

	Backups *schedule.Status `json:"backups,omitempty"` // nil: the node writes none by itself

	// Why the node admits nobody before it has caught up, despite local dispatch; "" if that is not so.
	WhyNoEarlyClients string `json:"-"`

	Stuck []broker.StuckClient `json:"-"` // Problems names them

	Configuration Configuration `json:"-"`
	Trust         Trust         `json:"-"`
	LocalLosses   []loss.Total  `json:"-"` // on a follower: the part of Losses that other nodes do not count

	Followers []node.FollowerStatus `json:"followers,omitempty"` // only on a member; up to a second old

	Closes []repeats.Total `json:"closes,omitempty"` // connections that were closed or refused, by cause
	Loops  []*repeats.Loop `json:"-"`                // shown as problems

	Losses   []loss.Total      `json:"losses"` // acknowledged messages that were dropped, by reason
	Limits   []inspect.Limit   `json:"limits"`
	Problems []inspect.Problem `json:"problems"` // nil: the node runs an earlier release

	Withheld string `json:"withheld,omitempty"` // a note if a request with a token gets more; see Public
}

// Store is store.Stats with only a summary of the last scrub (check of all stored data), since a
// list of damage can be very long.
type Store struct {
	store.Stats
	Scrub Scrub
}

// Scrub summarizes the last check of all stored data.
type Scrub struct {
	Started time.Time
	Took    time.Duration
	Records uint64
	Bytes   int64
	Corrupt int    // records whose checksum is wrong
	Problem string `json:",omitempty"` // other damage
}

// SummarizeStore converts a store's statistics.
func SummarizeStore(s store.Stats) *Store {
	scrub := Scrub{
		Started: s.Scrub.Started, Took: s.Scrub.Took, Records: s.Scrub.Records, Bytes: s.Scrub.Bytes,
		Corrupt: len(s.Scrub.Corrupt),
	}
	if s.Scrub.Err != nil {
		scrub.Problem = s.Scrub.Err.Error()
	}
	return &Store{Stats: s, Scrub: scrub}
}

// AloneNote is shown with the status of a node that has no address book, since the file may be
// missing by mistake.
const AloneNote = "alone: there is no address book"

// Memory is the memory use of the process, in bytes.
type Memory struct {
	Heap     int64 `json:"heap"`     // objects on the heap, including garbage
	Resident int64 `json:"resident"` // resident memory of the process; -1 if the system does not report it

	inspect.Memory // zero if the node knows of no limit
}

// ReadMemory returns the memory use. It does not stop the world, so it can be called often.
func ReadMemory(usage memory.Usage) Memory {
	sample := []rtmetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	rtmetrics.Read(sample)
	m := Memory{Heap: int64(sample[0].Value.Uint64()), Resident: -1}
	m.Memory = inspect.Memory{Limit: usage.Limit, Source: usage.Source, Used: usage.Used, Refusing: usage.Refusing}

	if b, err := os.ReadFile("/proc/self/statm"); err == nil {
		var size, resident int64
		if _, err := fmt.Sscan(string(b), &size, &resident); err == nil {
			m.Resident = resident * int64(os.Getpagesize())
		}
	}
	return m
}

// Reading returns the part of the status that is sent to other nodes.
func (s *Status) Reading(keepStream string, uptime time.Duration) inspect.Reading {
	b := &s.Broker
	n := inspect.Node{
		Node:        s.Member,
		Version:     s.Version,
		Ready:       s.Ready,
		Reason:      s.Reason,
		Uptime:      uptime.Milliseconds(),
		Index:       s.Node.Index,
		Round:       s.Node.Round,
		Level:       s.Node.Level.Level,
		Peers:       s.Node.Connected,
		Connections: b.Clients,
		Memory:      s.Memory.Resident,
		DiskFree:    s.Store.DiskFree,
		Limits:      s.Limits,
		Problems:    s.Problems,
		Load:        s.Load,
		Listeners:   s.Listeners,
		History: &inspect.Stream{
			Keep:    keepStream,
			Bytes:   s.History.Bytes,
			First:   s.History.First,
			Missing: s.History.Missing,

			Fetching: s.History.Fetching,
			Awaited:  s.History.Awaited,
		},
	}
	if n.Memory < 0 {
		n.Memory = s.Memory.Heap
	}
	if s.Disk.Space > 0 {
		n.Disk = new(s.Disk)
	}
	if s.Memory.Limit > 0 {
		n.Capacity = new(s.Memory.Memory)
	}

	r := inspect.Reading{
		Node:     n,
		Received: b.Received,
		Sent:     b.Delivered,
		Dropped:  b.QueueDropped,
		Order:    s.Node.OrderLatency,
		Delivery: b.DeliveryLatency,
	}
	if !s.IsFollower() {
		r.FollowerConnections = int64(s.Node.Machine.FollowerConnections)
	}
	return r
}

// StillFetches says what the node still fetches of the history; see inspect.Stream.StillFetches.
func (s *Status) StillFetches() string {
	kept := inspect.Stream{Fetching: s.History.Fetching, Awaited: s.History.Awaited}
	return kept.StillFetches()
}

// PeerView returns this node's view of a member, or the zero value if the status has no entry for
// that member.
func (s *Status) PeerView(member int) node.PeerStatus {
	return container.Find(s.Node.Peers, func(p node.PeerStatus) bool { return p.Member == member })
}

// Members returns the members of a list as the node sees them.
func (s *Status) Members(l *membership.List) admin.MemberList {
	n := l.Size()
	list := admin.MemberList{Faulty: n.Faulty(), Quorum: n.Quorum(), Index: s.Node.Index, List: s.Node.List}
	for _, member := range l.Members {
		m := s.member(member.Number)
		m.Key, m.Address = addressbook.Fingerprint(member.Key), member.Addr
		m.Fingerprint = trust.FingerprintOfKey(member.Key).String()

		named := container.Find(s.Trust.Votes, func(v trustvote.Vote) bool { return v.Node == member.Number })
		m.Name = named.Name
		m.Administrator = named.Administrator
		list.Members = append(list.Members, m)
	}

	counts := &s.Node.Machine
	list.Followers = admin.FollowerTotals{
		Admitted: counts.Followers,
		Alive:    counts.FollowersStarted,
		Clients:  counts.FollowerConnections,
	}
	return list
}

func (s *Status) member(number int) admin.Member {
	if number == s.Member {
		return admin.Member{Node: number, Self: true, Connected: true, Speaks: s.Node.Level.Speaks}
	}
	link := container.Find(s.Peers, func(p gossip.PeerStatus) bool { return p.Member == number })
	m := admin.Member{
		Node:      number,
		Connected: link.Connected,
		Seconds:   int64(link.For.Seconds()),
		RTT:       milliseconds(link.RTT),
	}
	p := s.PeerView(number)
	m.Lag = p.Lag
	m.Speaks = p.Speaks
	m.Forks = p.Forks
	m.Unresponsive = p.Unresponsive
	if p.ClockAhead != nil {
		m.ClockAhead = milliseconds(*p.ClockAhead)
	}
	return m
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
