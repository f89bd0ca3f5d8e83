package inspect

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/util/histogram"
)

// Node is what a node says of itself.
type Node struct {
	Node        int     `json:"node"`
	Version     string  `json:"version"`
	Ready       bool    `json:"ready"`
	Reason      string  `json:"reason,omitzero" jsonschema:"why it is not ready, as /readyz says it"`
	Uptime      int64   `json:"uptime" jsonschema:"milliseconds"`
	Index       uint64  `json:"index" jsonschema:"of the last transaction that it has applied"`
	Behind      uint64  `json:"behind" jsonschema:"transactions that the asked node had applied before it asked, and this one has not"`
	Round       uint64  `json:"round" jsonschema:"that it is deciding"`
	Level       uint64  `json:"level" jsonschema:"of the replicated machine"`
	Peers       int     `json:"peers" jsonschema:"other members that it is connected to"`
	Connections int64   `json:"connections" jsonschema:"its clients"`
	Memory      int64   `json:"memory_used" jsonschema:"bytes"`
	DiskFree    int64   `json:"disk_free" jsonschema:"bytes; -1: unknown"`
	Limits      []Limit `json:"limits"`
	Rates

	// Nodes of earlier releases do not tell these.
	History  *Stream   `json:"history,omitzero" jsonschema:"what it keeps of the ordered stream"`
	Problems []Problem `json:"problems,omitzero" jsonschema:"what it finds wrong"`
}

// Stream sums up the part of the ordered stream that a node keeps.
type Stream struct {
	Keep    string `json:"keep" jsonschema:"its setting keep-stream"`
	Bytes   int64  `json:"bytes"`
	First   uint64 `json:"first" jsonschema:"the lowest index; 0: it keeps nothing"`
	Missing uint64 `json:"missing" jsonschema:"indexes above that which it lacks"`
}

// Limit is a limit and how much of it is used.
type Limit struct {
	Name    string `json:"name" jsonschema:"the setting, or what is limited in the replicated state"`
	Used    int64  `json:"used"`
	Max     int64  `json:"max"`
	Bytes   bool   `json:"bytes,omitzero" jsonschema:"the two count bytes"`
	Cluster bool   `json:"cluster,omitzero" jsonschema:"it limits the replicated state, alike on all nodes"`
}

// Rates is what happened in a span of time.
type Rates struct {
	Received    float64 `json:"received_msg_rate" jsonschema:"messages a second from clients"`
	Sent        float64 `json:"sent_msg_rate" jsonschema:"messages a second to clients"`
	Dropped     float64 `json:"dropped_msg_rate" jsonschema:"messages a second for which a queue had no room"`
	Rounds      float64 `json:"round_rate" jsonschema:"rounds a second"`
	OrderP50    float64 `json:"order_p50_ms" jsonschema:"from submitted to applied; 0: nothing was"`
	OrderP99    float64 `json:"order_p99_ms"`
	DeliveryP50 float64 `json:"delivery_p50_ms" jsonschema:"from applied to written; 0: nothing was"`
	DeliveryP99 float64 `json:"delivery_p99_ms"`
}

// Reading is a node's figures at one moment: Node without its rates, and the counters that these follow from.
type Reading struct {
	Node                    Node
	Received, Sent, Dropped uint64
	Order, Delivery         histogram.Histogram

	at time.Time
}

func (c *Cluster) read() Reading {
	r := c.cfg.Reading()
	r.at = time.Now()
	return r
}

// since returns what happened since an earlier reading.
func (r *Reading) since(old *Reading) Rates {
	seconds := max(r.at.Sub(old.at).Seconds(), 1)
	rate := func(now, then uint64) float64 { return round(float64(now-min(now, then)) / seconds) }
	ms := func(h histogram.Histogram, q float64) float64 { return float64(h.Quantile(q).Microseconds()) / 1000 }
	order, delivery := r.Order.Sub(old.Order), r.Delivery.Sub(old.Delivery)
	rates := Rates{
		Received: rate(r.Received, old.Received), Sent: rate(r.Sent, old.Sent), Dropped: rate(r.Dropped, old.Dropped),
		OrderP50: ms(order, 0.5), OrderP99: ms(order, 0.99), DeliveryP50: ms(delivery, 0.5), DeliveryP99: ms(delivery, 0.99),
	}
	if old.Node.Round > 0 { // the rounds on its disk were not decided now
		rates.Rounds = rate(r.Node.Round, old.Node.Round)
	}
	return rates
}

// Nodes is the nodes that have answered, with the rates of their last 10 s.
type Nodes struct {
	Data []Node `json:"data"`
	Meta Origin `json:"meta"`
}

// Nodes asks all nodes how they are.
func (c *Cluster) Nodes(ctx context.Context, q *struct{}) (Nodes, error) {
	index := c.cfg.State.Index()
	answers, silent := c.node.All(ctx, q)
	nodes := Nodes{Meta: Origin{index, silent}}
	for _, a := range answers {
		a.Value.Node, a.Value.Behind = a.Node, index-min(index, a.Value.Index)
		nodes.Data = append(nodes.Data, a.Value)
	}
	return nodes, nil
}

func (c *Cluster) thisNode(context.Context, *struct{}) (Node, error) {
	now := c.read()
	now.Node.Rates = c.past.lately(&now)
	return now.Node, nil
}
