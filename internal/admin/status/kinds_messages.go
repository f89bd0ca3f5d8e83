package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

var queueKinds = []kind{{
	name: "queue_refuses", alert: "FoxMQWorkQueueRefuses", severity: inspect.Critical, cluster: true,
	title: "a full queue refuses publishers", remedy: "add workers, or raise its limits with foxmq queue set",
	find: func(l *check) {
		for i := range l.queues {
			if q := &l.queues[i]; q.Refusing && l.mayName() {
				l.report(true, queue(q), "%s is full, so publishers of its topics are refused (workers: %d)",
					queue(q), q.Live.Members)
			}
		}
	},
}, {
	name: "queue_nearly_full", alert: "FoxMQWorkQueueNearlyFull", severity: inspect.Warning, cluster: true,
	title: "a queue is full or nearly full", remedy: "add workers, or raise its limits with foxmq queue set",
	find: func(l *check) {
		for i := range l.queues {
			q := &l.queues[i]
			if q.AtLimit == command.DropOldest { // it is meant to be full
				continue
			}
			if used := laneUse(q, q.Live); used >= nearLimit && !q.Refusing && l.mayName() {
				l.report(true, queue(q), "%s is %d %% full (messages: %d, workers: %d)",
					queue(q), used, q.Live.Waiting+q.Live.Assigned, q.Live.Members)
			}
		}
	},
}, {
	name:     "dead_letters_nearly_full",
	alert:    "FoxMQDeadLettersNearlyFull",
	severity: inspect.Warning,
	cluster:  true,
	title:    "a queue has little room for dead letters",
	remedy:   "read them from $queue/NAME.dead, or run foxmq queue remove NAME.dead",
	find: func(l *check) {
		for i := range l.queues {
			q := &l.queues[i]
			if used := laneUse(q, q.Dead); used >= nearLimit && l.mayName() {
				l.report(true, queue(q), "the dead letters of %s take %d %% of their room", queue(q), used)
			}
		}
	},
}}

// queue returns the text that names a queue in reports of problems. Reports of the queue's lost
// messages use the same text.
func queue(q *replica.QueueView) string { return loss.Owner{Kind: loss.Queue, Name: q.Name}.String() }

// laneUse returns how full a queue's messages or its dead letters are, in per cent of the limit on
// count or on bytes, whichever is higher.
func laneUse(q *replica.QueueView, lane replica.LaneView) int {
	return max(percent(lane.Waiting+lane.Assigned, int(q.Messages)), percent(int64(lane.Bytes), q.Bytes))
}

// eachBridge returns a function for the field kind.find. That function runs the given check on
// each bridge.
func eachBridge(find func(l *check, b *bridge.Status, subject string)) func(*check) {
	return func(l *check) {
		for i := range l.Bridges {
			find(l, &l.Bridges[i], loss.Owner{Kind: loss.Bridge, Name: l.Bridges[i].Name}.String())
		}
	}
}

var bridgeKinds = []kind{{
	name: "bridge_fails", alert: "FoxMQBridgeBehind", severity: inspect.Warning, cluster: true,
	title: "a bridge fails or is behind", remedy: "check the remote system",
	find: eachBridge(func(l *check, b *bridge.Status, subject string) {
		if !b.Paused && b.Failing && l.mayName() {
			p := l.kind.problem(l.Member, subject, withCause(subject+" fails", b.Problem))
			if b.FailsLocally {
				p.Remedy = "check this cluster's disks, memory and quorum"
			}
			l.found = append(l.found, p)
		}

		lag := time.Duration(b.LagSeconds) * time.Second
		l.report(!b.Paused && !b.Failing && lag > time.Minute, subject,
			"%s is behind: its oldest message has waited for %v", subject, lag)
		l.report(b.SessionLoss != "" && !b.Failing && lag <= time.Minute, subject, "%s: %s", subject, b.SessionLoss)
	}),
}, {
	name: "bridge_unowned", alert: "FoxMQBridgeCannotRun", severity: inspect.Warning, cluster: true, brief: true,
	title: "no node runs a bridge", remedy: "foxmq bridge list says what each node lacks",
	find: eachBridge(func(l *check, b *bridge.Status, subject string) {
		l.report(!b.Owned, subject, "no node runs %s", subject)
	}),
}, {
	name: "bridge_unfit", alert: "FoxMQBridgeCannotRun", severity: inspect.Warning, brief: true,
	title: "the node cannot run a bridge", remedy: "fix the cause on this node; foxmq bridge list names it",
	find: eachBridge(func(l *check, b *bridge.Status, subject string) {
		l.report(b.Unfit, subject, "%s", withCause("the node cannot take "+subject, b.Problem))
	}),
}, {
	name: "bridge_half_full", alert: "FoxMQBridgeHalfFull", severity: inspect.Warning, cluster: true,
	title:  "a bridge's backlog is large",
	remedy: "restore the remote system, or raise the limit and keep enough disk space free",
	find: eachBridge(func(l *check, b *bridge.Status, subject string) {
		room, name := b.Limit, "its limit"
		if b.Room > 0 && b.Room < b.Limit {
			room, name = b.Room, fmt.Sprintf("the %d MiB that the disk of node %d has for it", b.Room>>20, l.Member)
		}
		l.report(room > 0 && b.Bytes > room/2, subject, "the backlog of %s takes %d %% of %s",
			subject, percent(b.Bytes, room), name)
	}),
}, {
	name: "bridge_refuses", alert: "FoxMQBridgeLoses", severity: inspect.Critical, cluster: true,
	title:  "a full bridge refuses publishers",
	remedy: "restore the remote system, or raise the limit and keep enough disk space free",
	find: eachBridge(func(l *check, b *bridge.Status, subject string) {
		state := "is at its limit"
		if b.Bytes < b.Limit {
			state = "has filled the disk"
		}
		l.report(b.Refusing, subject, "%s %s, so publishers of its topics are refused", subject, state)
	}),
}, {
	name:     "bridge_set_aside",
	alert:    "FoxMQBridgeRefused",
	severity: inspect.Warning,
	cluster:  true,
	title:    "a bridge has set messages aside",
	remedy:   "see foxmq bridge refused list; they are kept below $foxmq/refused/ for 7 days",
	find: eachBridge(func(l *check, b *bridge.Status, subject string) {
		l.report(b.DeadLetters > 0, subject, "%s has set aside messages that the remote system refused: %d",
			subject, b.DeadLetters)
	}),
}}

// toleratedHandshakes is how many connections may fail before MQTT begins, within recentWindow. It
// allows one a second, for health checks.
const toleratedHandshakes = uint64(recentWindow / time.Second)

var clientKinds = []kind{{
	name: "user_source_fails", alert: "FoxMQUserSourceFails", severity: inspect.Critical,
	title: "a user source does not answer", remedy: "bring it back, or soon none of its users can log in",
	find: func(l *check) {
		for _, s := range l.Sources {
			subject := "user source " + s.Name
			l.report(s.Failing, subject, "%s", withCause(subject+" does not answer", s.Problem))
		}
	},
}, {
	name:     "connections_near_limit",
	alert:    "FoxMQLimitNear",
	severity: inspect.Warning,
	title:    "the node or a listener is near its limit on connections",
	remedy:   "raise --max-connections, or send clients to other nodes",
	find: func(l *check) {
		used := l.use(limitConnections)
		l.report(used >= nearLimit, "", "--%s is %d %% used", limitConnections, used)
		l.reportFullListeners()
	},
}, {
	name: "node_limit_near", alert: "FoxMQLimitNear", severity: inspect.Warning,
	title:  "a limit of the node is nearly reached",
	remedy: "send clients to other nodes, or for subscriptions raise --max-subscription-bytes",
	find: func(l *check) {
		for _, p := range refusingPools {
			used := l.use(p.String())
			l.report(used >= nearLimit, p.String(), "the pool %s is %d %% used", p, used)
		}
	},
}, {
	name: "node_limit_reached", alert: "FoxMQLimitReached", severity: inspect.Warning,
	title: "a limit of the node is reached", remedy: "see docs/reference/limits.md",
	find: func(l *check) {
		l.reportGrowth("connections", l.Broker.RefusedConnections, 0,
			"connections were refused at "+l.connectionLimits())
		l.reportGrowth("publishes", l.Broker.RefusedPublishes, 0,
			"publishes were refused with 0x97 because a limit was reached")
		if l.QUIC != nil {
			l.reportGrowth("QUIC", l.QUIC.Refused, 0, "QUIC connections were refused because a limit was reached")
		}
	},
}, {
	name:     "client_queues_nearly_full",
	alert:    "FoxMQQueuesNearlyFull",
	severity: inspect.Warning,
	title:    "the clients' queues are nearly full",
	remedy:   "sort the clients by the length of their queues to find those that read too slowly",
	find: func(l *check) {
		used := l.use(limitQueued)
		l.report(used >= nearLimit, "", "--%s is %d %% used", limitQueued, used)
		l.reportGrowth("messages", l.Broker.QueueTotalFull, 0, "messages were not queued because of --"+limitQueued)
	},
}, {
	name: "slow_readers", alert: "FoxMQSlowReaders", severity: inspect.Warning,
	title: "clients read too slowly", remedy: "sort the clients by the length of their queues to find them",
	find: func(l *check) {
		l.reportGrowth("messages", l.Broker.QueueDropped, 0, "messages at QoS 0 were dropped for slow clients")
		l.reportGrowth("connections", l.Broker.SlowReaders, 0,
			"clients were closed because they did not read or acknowledge")
	},
}, {
	name: "upload_unread", alert: "FoxMQUploadUnread", severity: inspect.Warning,
	title:  "an upload at QoS 0 is far ahead of its rate limit, and loses its unread part if the connection ends",
	remedy: "publish at QoS 1 or more slowly, or raise --max-publish-rate, --max-publish-bytes or the user's own limit",
	find: func(l *check) {
		l.report(l.growth("", l.Broker.UnreadUploads) > 0, "", "%s", withCause(l.kind.title, l.Broker.LastUnreadUpload))
	},
}, {
	name:     "logins_refused",
	alert:    "FoxMQLoginsThrottled",
	severity: inspect.Warning,
	title:    "too many logins wait",
	remedy:   "find out whether passwords are guessed, or very many clients log in at once",
	find: func(l *check) {
		l.reportGrowth("", l.Users.Refused, 0,
			"logins were refused without a password check because too many were waiting")
	},
}, {
	// Only Info: anybody can cause it, and it does no harm.
	name: "logins_slowed", alert: "FoxMQLoginsThrottled", severity: inspect.Info,
	title: "passwords are being guessed", remedy: "the log has the addresses",
	find: func(l *check) {
		l.reportGrowth("", l.Users.Slowed, 0, "failed logins were answered late because many came from one address")
	},
}, {
	name:     "handshakes_fail",
	alert:    "FoxMQHandshakesFail",
	severity: inspect.Warning,
	title:    "many connections end before MQTT begins",
	remedy:   "check the certificate and --trusted-proxies; health checks and port scans count too",
	find: func(l *check) {
		l.reportGrowth("TLS", l.Doors.TLS.Failed, toleratedHandshakes, "TLS handshakes have failed")
		l.reportGrowth("PROXY", l.Doors.Proxy.Refused, toleratedHandshakes,
			"connections were refused for their PROXY header")
		l.reportGrowth("WebSocket", l.Doors.Web.Refused, toleratedHandshakes, "connections did not become WebSockets")
	},
}, {
	name: "probed", alert: "FoxMQProbed", severity: inspect.Info,
	title: "the node is being probed", remedy: "the log has the addresses",
	find: func(l *check) {
		l.reportGrowth("logins", l.Broker.BadLogins, 10, "logins had missing or wrong credentials")
		l.reportGrowth("bans", l.Broker.BannedConnects+l.Broker.BannedConnections,
			10, "banned clients tried to connect")
		l.reportGrowth("signatures", l.Node.BadSignatures, 0, "events and votes had bad signatures")
	},
}}

// lossMetrics are the metrics that are exported for each reason to drop a message. The label
// "reason" has the reason's name.
var lossMetrics = []metric{
	{
		"SinceStart",
		"lost_messages_total",
		"Acknowledged messages that were dropped. Most losses are counted on every node: take the maximum, not the sum.",
	},
	{
		"Last",
		"lost_message_timestamp_seconds",
		"When an acknowledged message was last dropped for this reason; 0 if none was.",
	},
}

// droppedPrefix begins the name of each kind of problem that is an unwanted loss.
const droppedPrefix = "dropped_"

// lossKinds returns a kind of problem for each reason to drop an acknowledged message. The kind's
// name begins with dropped_ for an unwanted loss, and with discarded_ for an intended one, such as
// an expiry. If a client's request was refused instead, the name has no prefix.
func lossKinds() (all []kind) {
	for _, reason := range loss.Reasons() {
		d := reason.Describe()
		k := kind{
			name: "discarded_" + d.Name, alert: "FoxMQMessagesDiscarded", severity: inspect.Info, cluster: true,
			title: clause(d.Cause), remedy: clause(d.Remedy), find: func(l *check) { l.losses(d) },
		}
		k.loss = d.Name
		if d.Fault {
			k.name = droppedPrefix + d.Name
			k.alert = "FoxMQMessagesDropped"
			k.severity = inspect.Warning
		}
		if d.Refusal {
			k.name, k.alert = d.Name, "FoxMQLimitReached"
		}
		all = append(all, k)
	}
	return all
}

// clause turns a Markdown sentence into plain text that fits inside another sentence.
func clause(sentence string) string {
	return strings.ToLower(sentence[:1]) + strings.ReplaceAll(strings.TrimSuffix(sentence[1:], "."), "`", "")
}

// lostAmount returns a text such as "up to 3 messages". An index may hold no message at all.
func lostAmount(d loss.Description, count uint64) string {
	amount := fmt.Sprintf("%d messages", count)
	if count == 1 {
		amount = "1 message"
	}
	if d.AtMost {
		return "up to " + amount
	}
	return amount
}

// losses reports each queue, session or other owner that has recently lost messages for this
// reason. Losses from before the start are left to EarlierLosses, or a restart would raise their alert
// again.
func (l *check) losses(d loss.Description) {
	i := slices.IndexFunc(l.Losses, func(t loss.Total) bool { return t.Reason == d.Name })
	if i < 0 {
		return
	}
	report := func(owner string, count uint64) {
		if d.Refusal {
			l.report(true, owner, "%s: %s (%s, refusals: %d)", owner, l.kind.title, d.Name, count)
			return
		}
		l.report(true, owner, "%s lost %s (%s): %s", owner, lostAmount(d, count), d.Name, l.kind.title)
		l.found[len(l.found)-1].Lost = count
	}
	others, recent := l.Losses[i].Count, 0
	for _, t := range l.Losses[i].Owners {
		others -= t.Count
		if !t.Earlier && l.now.Sub(t.Last) < recentWindow {
			recent++
			report(t.String(), t.Count)
		}
	}

	// Only MaxOwners owners are listed, so unlisted ones may have recent losses, too.
	if recent == loss.MaxOwners && others > 0 {
		report("others", others)
	}
}
