package status

import (
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/node"
)

var timeKinds = []kind{{
	name: "cluster_time_ahead", alert: "FoxMQClusterTimeAhead", severity: inspect.Warning, cluster: true,
	title:  "the cluster's time is ahead of the members' system clocks",
	remedy: "correct the clocks if they are wrong; if they are right, run foxmq set-time",
	brief:  true, // NTP may be about to set the clocks
	find: func(l *check) {
		if ahead := l.Node.TimeAhead; ahead != nil && *ahead > node.ClockTolerance {
			l.report(true, "", "messages are dated %v ahead of the members' system clocks", ahead.Round(time.Second))
		}
	},
}, {
	name: "cluster_time_behind", alert: "FoxMQClusterTimeBehind", severity: inspect.Warning, cluster: true,
	title:  "the cluster's time has not followed the members' system clocks",
	remedy: "finish the upgrade of all members, and reboot no machine until then; see foxmq level",
	after:  30 * time.Second,
	find: func(l *check) {
		if ahead := l.Node.TimeAhead; ahead != nil && -*ahead > node.ClockTolerance && l.Node.Quorum {
			l.report(true, "", "messages are dated %v behind the members' system clocks", -ahead.Round(time.Second))
		}
	},
}}
