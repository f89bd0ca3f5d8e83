package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/test/kit"
)

// Status holds the fields of a node's /status that tests use. internal/node and internal/broker
// document them.
type Status struct {
	Node struct {
		Connected int    `json:"connected"`
		Quorum    bool   `json:"quorum"`
		State     string `json:"state"`
		Epoch     uint64 `json:"epoch"`
		Round     uint64 `json:"round"`
		Index     uint64 `json:"index"`
		Stream    Mark   `json:"stream"`
		Own       uint64 `json:"own"`
		Unordered int    `json:"unordered"`
		Waiting   int    `json:"waiting"`
		Missing   int    `json:"missing"`
		PoolCount int    `json:"pool_count"`
		Disputes  uint64 `json:"disputes"`
		Level     Level  `json:"level"`

		BadSignatures uint64 `json:"bad_signatures"`

		List membership.Status `json:"list"`

		Machine struct {
			Queued int `json:"queued"`
		} `json:"machine"`

		Following struct { // zero on a member
			Number int `json:"number"`
			Feeder int `json:"feeder"`
		} `json:"following"`
	} `json:"node"`
	Peers  []Peer `json:"peers"`
	Broker struct {
		QueueDropped uint64
		SlowReaders  uint64
	} `json:"broker"`
}

// Peer holds a node's counts of a peer's misbehaviour. They stay 0 for a correct peer.
type Peer struct {
	Member    int
	Malformed uint64
	Breaches  uint64
	KeptAway  time.Duration
}

// Level holds a node's machine level and, in Speaks, the highest level that it supports. The first
// release (level 1) reports neither.
type Level struct {
	Level  uint64 `json:"level"`
	Speaks uint64 `json:"speaks"`
}

// Mark is the last index that a node has applied, and the hash of the stream up to it.
type Mark struct {
	Index uint64 `json:"index"`
	Hash  string `json:"hash"`
}

// Status gets the node's /status.
func (c *Cluster) Status(i int) (Status, error) { return c.Nodes[i].Status() }

// Ready asks the node whether it is ready, and if not, why.
func (c *Cluster) Ready(i int) (ready bool, reason string) { return c.Nodes[i].Ready() }

// WaitReason waits until the node is not ready, and its reason starts with this text.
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

// Metrics holds a node's metric values. A key is the metric's name with its labels, without the
// prefix "foxmq_".
type Metrics map[string]float64

// Metrics asks a node for its metrics until it answers.
func (c *Cluster) Metrics(i int) Metrics {
	c.t.Helper()
	m := Metrics{}
	kit.Await(c.t, "metrics", func() bool {
		_, body, err := c.Nodes[i].Get("/metrics")
		for line := range strings.Lines(string(body)) {
			line = strings.TrimSpace(line)
			at := strings.LastIndexByte(line, ' ')
			if number, err := strconv.ParseFloat(line[at+1:], 64); err == nil && at > 0 {
				m[strings.TrimPrefix(line[:at], "foxmq_")] = number
			}
		}
		return err == nil
	})
	return m
}

// Memory returns the node's resident memory in MiB, or 0 if the system does not report it.
func (m Metrics) Memory() float64 { return m["process_resident_memory_bytes"] / (1 << 20) }

// Of returns a metric's value for a peer.
func (m Metrics) Of(name string, member int) float64 {
	return m[fmt.Sprintf("%s{peer=%q}", name, fmt.Sprint(member))]
}
