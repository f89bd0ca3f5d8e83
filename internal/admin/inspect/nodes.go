package inspect

import (
	"context"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/node/relay"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/histogram"
)

// Node is a node's report about itself.
type Node struct {
	Node        int     `json:"node"`
	Version     string  `json:"version"`
	Ready       bool    `json:"ready"`
	Reason      string  `json:"reason,omitzero" jsonschema:"why the node is not ready, in the words of /readyz"`
	Uptime      int64   `json:"uptime" jsonschema:"milliseconds"`
	Index       uint64  `json:"index" jsonschema:"the stream index of the last transaction that the node has applied"`
	Behind      uint64  `json:"behind" jsonschema:"how many transactions this node is behind the node that answers the request"`
	Round       uint64  `json:"round" jsonschema:"the consensus round that the node is deciding"`
	Level       uint64  `json:"level" jsonschema:"the machine level: the version of the replicated state machine's rules"`
	Peers       int     `json:"peers" jsonschema:"how many other members the node is connected to"`
	Connections int64   `json:"connections" jsonschema:"how many clients are connected to the node"`
	Memory      int64   `json:"memory_used" jsonschema:"bytes"`
	DiskFree    int64   `json:"disk_free" jsonschema:"bytes; -1: unknown"`
	Limits      []Limit `json:"limits"`
	Rates

	// Nodes of earlier releases do not report the following fields.
	History  *Stream   `json:"history,omitzero" jsonschema:"the part of the ordered stream that the node keeps on disk"`
	Problems []Problem `json:"problems,omitzero" jsonschema:"the problems that the node reports"`
	Load     *Load     `json:"load,omitzero" jsonschema:"processor use and traffic in the last 5 seconds, and the progress of catching up"`
	Capacity *Memory   `json:"memory,omitzero" jsonschema:"the memory that the node may use; absent if it knows of no limit"`
	Disk     *Disk     `json:"disk,omitzero" jsonschema:"the disk space that the node may use; absent if it is unknown"`

	Aside []store.AsideDir `json:"aside,omitzero" jsonschema:"directories with old data that a restore or a repair has set aside"`

	Listeners []Listener `json:"listeners,omitzero"`
}

// Listener is one of a node's listeners for MQTT clients.
type Listener struct {
	Name           string   `json:"name"`
	Kind           string   `json:"kind"`
	Addresses      []string `json:"addresses"`
	Connections    int      `json:"connections" jsonschema:"logged in or not"`
	MaxConnections int      `json:"max_connections,omitzero" jsonschema:"absent without a limit"`
}

// Stream sums up the part of the ordered stream that a node keeps.
type Stream struct {
	Keep    string `json:"keep" jsonschema:"the node's setting keep-stream"`
	Bytes   int64  `json:"bytes"`
	First   uint64 `json:"first" jsonschema:"the lowest stream index that the node has; 0: it keeps nothing"`
	Missing uint64 `json:"missing" jsonschema:"how many indexes above first are missing on the node"`
	Cramped bool   `json:"without_room,omitzero" jsonschema:"the disk has no room for all that keep-stream allows"`

	Fetching uint64 `json:"fetching,omitzero" jsonschema:"how many indexes the node lacks and may still get from the members"`
	Awaited  uint64 `json:"awaited,omitzero" jsonschema:"how many of those lie in the backlogs of sessions or bridges"`
}

// StillFetches says what the node still fetches, as in "still fetches 5 indexes of the history". It
// returns "" if there is nothing. The receiver may be nil.
func (s *Stream) StillFetches() string {
	switch {
	case s == nil || s.Fetching == 0:
		return ""
	case s.Awaited == 0:
		return fmt.Sprintf("still fetches up to %d indexes of the history", s.Fetching)
	}
	return fmt.Sprintf("still fetches %d indexes that sessions or bridges wait for, of up to %d in the history",
		s.Awaited, s.Fetching)
}

// Limit is a limit and how much of it is used.
type Limit struct {
	Name    string `json:"name" jsonschema:"the name of the setting, or of the limited resource in the replicated state"`
	Used    int64  `json:"used"`
	Max     int64  `json:"max"`
	Bytes   bool   `json:"bytes,omitzero" jsonschema:"used and max count bytes"`
	Cluster bool   `json:"cluster,omitzero" jsonschema:"the limit applies to the replicated state, and is the same on all nodes"`
	Setting string `json:"setting,omitzero" jsonschema:"its key under [limits] in foxmq.toml"`
	Scope   string `json:"scope,omitzero" jsonschema:"what that setting limits: cluster, node, session or transaction; used is that of the fullest node or session"`
}

// SessionsLimit is the name of the limit on persistent sessions. It is a released JSON value.
const SessionsLimit = "lasting sessions"

// Label returns the name that is shown to people.
func (l Limit) Label() string {
	if l.Name == SessionsLimit {
		return "persistent sessions"
	}
	return l.Name
}

// Rates holds the rates and latencies over a span of time.
type Rates struct {
	Received    float64 `json:"received_msg_rate" jsonschema:"messages a second from clients"`
	Sent        float64 `json:"sent_msg_rate" jsonschema:"messages a second to clients"`
	Dropped     float64 `json:"dropped_msg_rate" jsonschema:"messages a second that were dropped because a client's queue was full"`
	Rounds      float64 `json:"round_rate" jsonschema:"consensus rounds a second"`
	OrderP50    float64 `json:"order_p50_ms" jsonschema:"median time from submitting a transaction until it is applied; 0: none was submitted"`
	OrderP99    float64 `json:"order_p99_ms"`
	DeliveryP50 float64 `json:"delivery_p50_ms" jsonschema:"median time from applying a message until it is written to a subscriber; 0: none was written"`
	DeliveryP99 float64 `json:"delivery_p99_ms"`
}

// Reading holds a node's statistics at one moment: Node without its rates, and the counters from
// which the rates are computed.
type Reading struct {
	Node                    Node
	Received, Sent, Dropped uint64
	Order, Delivery         histogram.Histogram
	FollowerConnections     int64
	FollowerMessages        relay.Messages

	at time.Time
}

func (c *Cluster) read() Reading {
	r := c.cfg.Reading()
	r.at = time.Now()
	return r
}

// since returns the rates and latencies since an earlier reading.
func (r *Reading) since(old *Reading) Rates {
	seconds := max(r.at.Sub(old.at).Seconds(), 1)
	rate := func(now, then uint64) float64 { return round(float64(now-min(now, then)) / seconds) }
	ms := func(h histogram.Histogram, q float64) float64 { return float64(h.Quantile(q).Microseconds()) / 1000 }
	order, delivery := r.Order.Sub(old.Order), r.Delivery.Sub(old.Delivery)
	rates := Rates{
		Received:    rate(r.Received, old.Received),
		Sent:        rate(r.Sent, old.Sent),
		Dropped:     rate(r.Dropped, old.Dropped),
		OrderP50:    ms(order, 0.5),
		OrderP99:    ms(order, 0.99),
		DeliveryP50: ms(delivery, 0.5),
		DeliveryP99: ms(delivery, 0.99),
	}
	if old.Node.Round > 0 { // do not count the rounds that were read from the disk at the start
		rates.Rounds = rate(r.Node.Round, old.Node.Round)
	}
	return rates
}

// ofFollowers returns the followers' counters as a reading of their own.
func (r *Reading) ofFollowers() *Reading {
	m := &r.FollowerMessages
	return &Reading{Received: m.Received, Sent: m.Sent, Dropped: m.Dropped, at: r.at}
}

// Nodes lists the nodes that have answered, with their rates of the last 10 s.
type Nodes struct {
	Data []Node `json:"data"`
	Meta Origin `json:"meta"`
}

// Nodes collects the reports of all members. On a follower it returns that node's own.
func (c *Cluster) Nodes(ctx context.Context, _ *struct{}) (Nodes, error) {
	return c.reports(ctx, c.usualNodes()), nil
}

func (c *Cluster) reports(ctx context.Context, of []int) Nodes {
	index := c.cfg.State.Index()
	answers, silent := askEach(ctx, c.node, of, &struct{}{})
	nodes := Nodes{Meta: Origin{index, silent}}
	for _, a := range answers {
		a.Value.Node, a.Value.Behind = a.Node, index-min(index, a.Value.Index)
		nodes.Data = append(nodes.Data, a.Value)
	}
	return nodes
}

func (c *Cluster) thisNode(context.Context, *struct{}) (Node, error) {
	now := c.read()
	now.Node.Rates = c.recent.currentRates(&now)
	return now.Node, nil
}

// Severity says how urgent a problem is.
type Severity string

// The severities are those of the alert rules.
const (
	Critical Severity = "critical" // messages are lost or not served, or will be soon
	Warning  Severity = "warning"
	Info     Severity = "info" // worth knowing, but the cluster is healthy
)

// Problem is something that is wrong now, or was recently. Package status has the list of
// all kinds.
type Problem struct {
	Kind     string    `json:"kind" jsonschema:"one of the kinds in docs/reference/problems.md; their names never change"`
	Severity Severity  `json:"severity" jsonschema:"critical, warning or info"`
	Subject  string    `json:"subject,omitzero" jsonschema:"the affected queue, bridge, client, member or limit; absent if the node itself is affected"`
	Text     string    `json:"text" jsonschema:"what is wrong, and why"`
	Remedy   string    `json:"remedy,omitzero"`
	Lost     uint64    `json:"lost,omitzero" jsonschema:"acknowledged messages that the subject has lost in this way"`
	Nodes    []int     `json:"nodes" jsonschema:"the nodes that report it"`
	Cluster  bool      `json:"cluster,omitzero" jsonschema:"the problem concerns the whole cluster, and is listed once even if several nodes report it"`
	Since    time.Time `json:"since,omitzero" jsonschema:"when the problem was first seen; absent if unknown"`
}

// Reporters names the nodes that report the problem: "node 2", or "nodes 0, 1".
func (p Problem) Reporters() string { return Numbered("node", p.Nodes) }

// Problems lists what is wrong in the whole cluster.
type Problems struct {
	Data []Problem `json:"data" jsonschema:"the most severe first"`
	Meta Origin    `json:"meta"`
}

// Problems asks the members, and the followers with the worst problems, what is wrong.
func (c *Cluster) Problems(ctx context.Context, q *struct{}) (Problems, error) {
	followers := make(chan []Node, 1)
	go func() { followers <- c.askFollowers(ctx) }()

	nodes, err := c.Nodes(ctx, q)
	nodes.Data = append(nodes.Data, <-followers...)
	return Problems{c.cfg.Problems(ctx, nodes), nodes.Meta}, err
}
