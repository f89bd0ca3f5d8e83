package admin

import (
	"context"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// MemberList is the answer to GET /v1/members.
type MemberList struct {
	Members []Member `json:"members"`
	Faulty  int      `json:"f" jsonschema:"how many may fail"`
	Quorum  int      `json:"q" jsonschema:"how many it takes to order"`
	Index   uint64   `json:"index" jsonschema:"of the last transaction that this node has applied"`

	List membership.Status `json:"list" jsonschema:"its number, and the changes that are under way"`
}

// Member is a member of the cluster as this node sees it.
type Member struct {
	Node       int     `json:"node" jsonschema:"its number"`
	Key        string  `json:"key" jsonschema:"the fingerprint of its public key"`
	Address    string  `json:"address" jsonschema:"where the other members reach it"`
	Self       bool    `json:"self" jsonschema:"it is the node that answers"`
	Connected  bool    `json:"connected"`
	Seconds    int64   `json:"seconds" jsonschema:"for how long it has been connected, or not"`
	RTT        float64 `json:"rtt_ms" jsonschema:"the round-trip time; 0: unknown"`
	Lag        uint64  `json:"lag" jsonschema:"events of this node that it has not built on yet"`
	Speaks     uint64  `json:"speaks" jsonschema:"the highest machine level of its program; 0: unknown"`
	ClockAhead float64 `json:"clock_ahead_ms" jsonschema:"how far its clock is ahead of this node's"`
	Forks      uint64  `json:"forks" jsonschema:"branches in its chain of events: a correct member has none"`

	Unresponsive bool `json:"unresponsive" jsonschema:"it is connected, but does not take part, such as with a full disk"`
}

func (s *Server) nodeRoutes() []route {
	return when(s.cfg.Cluster != nil,
		operation("GET /v1/members", tokens.Viewer, "The members, as this node sees them",
			func(context.Context, *none) (MemberList, error) { return s.cfg.Members(), nil }),
		operation("GET /v1/nodes", tokens.Viewer, "What each node says of itself, with its rates of the last 10 s", s.cfg.Cluster.Nodes),
		operation("GET /v1/history", tokens.Viewer, "The cluster's rates and latencies of the last five minutes", s.cfg.Cluster.History),
	)
}
