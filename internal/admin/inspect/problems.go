package inspect

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// Severity says how urgent a problem is.
type Severity string

// The severities are those of the alert rules.
const (
	Critical Severity = "critical" // messages are lost or not served, or will be soon
	Warning  Severity = "warning"
	Info     Severity = "info" // worth knowing; the cluster is well
)

// Problem is something that is wrong now, or was lately. Package status has the list of all kinds.
type Problem struct {
	Kind     string    `json:"kind" jsonschema:"one of docs/problems.md; it never changes"`
	Severity Severity  `json:"severity" jsonschema:"critical, warning or info"`
	Subject  string    `json:"subject,omitzero" jsonschema:"the queue, bridge, client, member or limit; none: the node itself"`
	Text     string    `json:"text" jsonschema:"what is wrong, and why"`
	Remedy   string    `json:"remedy,omitzero"`
	Lost     uint64    `json:"lost,omitzero" jsonschema:"acknowledged messages that the subject has lost in this way since the node's start"`
	Nodes    []int     `json:"nodes" jsonschema:"the nodes that report it"`
	Cluster  bool      `json:"cluster,omitzero" jsonschema:"it is one problem of the cluster, however many nodes report it"`
	Since    time.Time `json:"since,omitzero" jsonschema:"when it was first seen; none: unknown"`
}

// Reporters names the nodes that report the problem: "node 2", or "nodes 0, 1".
func (p Problem) Reporters() string {
	numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Nodes), "[]"), " ", ", ")
	if len(p.Nodes) == 1 {
		return "node " + numbers
	}
	return "nodes " + numbers
}

// Problems is what is wrong in the whole cluster.
type Problems struct {
	Data []Problem `json:"data" jsonschema:"the most severe first"`
	Meta Origin    `json:"meta"`
}

// Problems asks all nodes what is wrong.
func (c *Cluster) Problems(ctx context.Context, q *struct{}) (Problems, error) {
	nodes, err := c.Nodes(ctx, q)
	return Problems{c.cfg.Problems(ctx, nodes), nodes.Meta}, err
}
