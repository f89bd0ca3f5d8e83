package status

import (
	"fmt"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/unordered"
)

// Unordered describes a node's messages on unordered topics.
type Unordered struct {
	Filters int `json:"filters"` // the length of the cluster's list
	broker.UnorderedStats

	Mesh        unordered.Stats `json:"mesh"`                  // between the nodes
	Unreachable []int           `json:"unreachable,omitempty"` // living nodes without a route
}

// fallbackCount is one entry of Unordered.Fallbacks.
type fallbackCount struct{ Count uint64 }

// fallbackMetrics are the metrics of each cause of a fallback. The label "cause" has its name.
var fallbackMetrics = []metric{
	{"Count", "unordered_fallbacks_total", "Publishes that were ordered although their topic is listed as unordered."},
}

var unorderedKinds = []kind{{
	name: "unordered_unreachable", alert: "FoxMQUnorderedUnreachable", severity: inspect.Warning, brief: true,
	title:  "unordered messages do not reach a living node",
	remedy: "restore the link between the two nodes, or link both to one member; upgrade an older follower",
	find: func(l *check) {
		for _, node := range l.Unordered.Unreachable {
			l.report(true, fmt.Sprint("node ", node), "unordered messages have no route to node %d", node)
		}
	},
}, {
	name: "unordered_dropped", alert: "FoxMQUnorderedDropped", severity: inspect.Warning,
	title:  "unordered messages are dropped on their way to other nodes",
	remedy: "publish less, narrow the subscriptions on the other nodes, or give them faster links",
	find: func(l *check) {
		text := "unordered messages were dropped because a link was too slow, or ended"
		if last := l.Unordered.Mesh.LastDrop; last != "" {
			text += " (the last " + last + ")"
		}
		l.reportGrowth("", l.Unordered.Mesh.Dropped, 0, text)
	},
}, {
	name: "unordered_refused", alert: "FoxMQUnorderedRefused", severity: inspect.Warning,
	title:  "another node sends unordered messages that are invalid or forbidden",
	remedy: "unless trust.toml or the list of nodes has just changed, look for a faulty node",
	find: func(l *check) {
		l.reportGrowth("invalid", l.Unordered.Mesh.Invalid, 0, "unordered messages were malformed or badly signed")
		l.reportGrowth("forbidden", l.Unordered.Mesh.Forbidden, 0,
			"unordered messages came from a node that may not send them")
	},
}}
