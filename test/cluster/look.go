package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// Status is what the tests look at of a node's /status; internal/node and internal/broker say what the fields mean.
type Status struct {
	Node struct {
		Connected int    `json:"connected"`
		Quorum    bool   `json:"quorum"`
		State     string `json:"state"`
		Round     uint64 `json:"round"`
		Index     uint64 `json:"index"`
		Stream    Mark   `json:"stream"`
		Own       uint64 `json:"own"`
		Unordered int    `json:"unordered"`
		Waiting   int    `json:"waiting"`
		Missing   int    `json:"missing"`
		PoolCount int    `json:"pool_count"`
		Dropped   uint64 `json:"dropped"`
		Stale     uint64 `json:"stale_events"`
		Disputes  uint64 `json:"disputes"`
		Level     Level  `json:"level"`

		List membership.Status `json:"list"`
	} `json:"node"`
	Peers  []Peer `json:"peers"`
	Broker struct {
		QueueDropped uint64
		SlowReaders  uint64
	} `json:"broker"`
}

// Peer is what a node counts of another one that no correct node does.
type Peer struct {
	Member    int
	Malformed uint64
	Breaches  uint64
	KeptAway  time.Duration
}

// Level is what a node says of the level of the replicated machine. The first release says nothing, and is at level 1.
type Level struct {
	Level  uint64 `json:"level"`
	Speaks uint64 `json:"speaks"`
}

// Mark is what a node says of the stream so far.
type Mark struct {
	Index uint64 `json:"index"`
	Hash  string `json:"hash"`
}

// Status asks the node how it is doing.
func (c *Cluster) Status(i int) (Status, error) { return c.Nodes[i].Status() }

// Ready asks the node whether it is ready, and if not, why.
func (c *Cluster) Ready(i int) (ready bool, reason string) { return c.Nodes[i].Ready() }

// WaitReason waits until the node says that it is not ready, for a reason that begins so.
func (c *Cluster) WaitReason(i int, reason string) {
	c.t.Helper()
	c.Nodes[i].Await(fmt.Sprintf("%q", reason), func() bool {
		_, got := c.Ready(i)
		return strings.HasPrefix(got, reason)
	})
}

// Log returns the lines that the node has logged, over all its starts.
func (c *Cluster) Log(i int) []string {
	c.t.Helper()
	return c.Nodes[i].Log()
}
