// Package status builds a node's report about itself: JSON for /status, and metrics for /metrics. It also has the list of all kinds of
// problems (kinds.go). A Monitor finds them in a node's status, and Merge combines the problems of several nodes.
package status

import (
	"fmt"
	"os"
	rtmetrics "runtime/metrics"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// Status is the body of /status. Every number in it or in one of its parts needs a metric in table.go; a test checks that.
type Status struct {
	Version string              `json:"version"`
	Member  int                 `json:"member"` // this node's number in the address book
	Ready   bool                `json:"ready"`
	Reason  string              `json:"reason,omitempty"` // why it is not ready
	Alone   bool                `json:"alone"`            // there is no address book: see AloneNote
	Node    node.Status         `json:"node"`
	Peers   []gossip.PeerStatus `json:"peers"`
	Gossip  *gossip.Stats       `json:"gossip,omitempty"` // nil: the node is alone
	Broker  broker.Stats        `json:"broker"`
	Users   users.Stats         `json:"users"`
	Sources []sources.Status    `json:"sources"`
	Bridges []bridge.Status     `json:"bridges"`
	Guard   iplimit.Stats       `json:"guard"`
	Doors   listener.Stats      `json:"doors"`
	QUIC    *quic.Stats         `json:"quic,omitempty"` // nil: clients do not come over QUIC
	Admin   admin.Stats         `json:"admin"`
	History history.Stats       `json:"history"`
	Memory  Memory              `json:"memory"`
	Store   *Store              `json:"store,omitempty"` // nil: the node keeps nothing

	Losses   []loss.Total      `json:"losses"` // acknowledged messages that were dropped, by reason
	Limits   []inspect.Limit   `json:"limits"`
	Problems []inspect.Problem `json:"problems"` // nil: the node is of an earlier release
}

// Store is store.Stats with only a summary of the last scrub, since a list of damage can be very long.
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

// OfStore converts a store's statistics.
func OfStore(s store.Stats) *Store {
	scrub := Scrub{
		Started: s.Scrub.Started, Took: s.Scrub.Took, Records: s.Scrub.Records, Bytes: s.Scrub.Bytes,
		Corrupt: len(s.Scrub.Corrupt),
	}
	if s.Scrub.Err != nil {
		scrub.Problem = s.Scrub.Err.Error()
	}
	return &Store{Stats: s, Scrub: scrub}
}

// AloneNote is shown with the status of a node that has no address book, since the file may be missing by mistake.
const AloneNote = "alone: there is no address book"

// Memory is the memory use of the process, in bytes.
type Memory struct {
	Heap     int64 `json:"heap"`     // objects, those no longer needed included
	Resident int64 `json:"resident"` // of the whole process; -1 where the system does not tell
}

// ReadMemory returns the memory use. It does not stop the world, so it can be called often.
func ReadMemory() Memory {
	sample := []rtmetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	rtmetrics.Read(sample)
	m := Memory{Heap: int64(sample[0].Value.Uint64()), Resident: -1}
	if b, err := os.ReadFile("/proc/self/statm"); err == nil {
		var size, resident int64
		if _, err := fmt.Sscan(string(b), &size, &resident); err == nil {
			m.Resident = resident * int64(os.Getpagesize())
		}
	}
	return m
}
