package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/recovery"
)

// lowDisk is the free space below which a large disk is nearly full, in bytes.
const lowDisk = 4 << 30

// nearlyFull reports whether the disk is known to be nearly full. A small disk needs only a quarter
// of its size free, since it may never have lowDisk.
func (s *Store) nearlyFull() bool {
	hasQuarter := s.DiskSize > 0 && s.DiskFree >= s.DiskSize/4
	return s.DiskFree >= 0 && s.DiskFree < lowDisk && !hasQuarter
}

// noteAside returns a clause about the data that was set aside, or "". The Store may be nil.
func (s *Store) noteAside() string {
	if s == nil || s.AsideBytes < 1<<20 {
		return ""
	}
	return fmt.Sprintf("; old data that was set aside takes %d MiB, see foxmq limits", s.AsideBytes>>20)
}

var diskKinds = []kind{{
	name: "disk_fails", alert: "FoxMQDiskFails", severity: inspect.Critical,
	title: "the disk fails", remedy: "free or replace the disk; with --stall-dispatch=pass, QoS 0 goes on meanwhile",
	find: func(l *check) {
		if l.Node.Disk != "" || l.Store != nil && (!l.Store.Log.FailingSince.IsZero() || l.Store.Log.Unsafe) {
			l.report(true, "", "the log cannot be written: %s", cmp.Or(l.Node.Disk, "a write or a sync has failed"))
		}
	},
}, {
	name: "disk_corrupt", alert: "FoxMQDiskCorrupt", severity: inspect.Critical,
	title: "the disk has damaged data", remedy: "replace the disk",
	find: func(l *check) {
		if l.Store != nil {
			s := &l.Store.Scrub
			l.report(s.Corrupt > 0, "records", "the last scrub found damaged records on the disk: %d", s.Corrupt)
			l.report(s.Problem != "", "files", "the last scrub found damage on the disk: %s", s.Problem)
		}
	},
}, {
	name: "disk_nearly_full", alert: "FoxMQDiskNearlyFull", severity: inspect.Warning, after: time.Minute,
	title: "the disk is nearly full", remedy: "free some space: a node that cannot write takes no part in the cluster",
	find: func(l *check) {
		if l.Store != nil {
			l.report(l.Store.nearlyFull(), "", "only %d MiB are free on the disk%s",
				l.Store.DiskFree>>20, l.Store.noteAside())
		}
	},
}, {
	name: "disk_reached", alert: "FoxMQDiskLimitNear", severity: inspect.Warning,
	title:  "the stored data is near or at its limit on the disk",
	remedy: "give the node more disk space (--max-disk)" + orEmpty,
	find: func(l *check) {
		d := &l.Disk
		if d.Limit == 0 {
			return
		}

		effect := "near the limit, messages are refused or dropped as if the memory were full"
		switch {
		case d.Refusing:
			effect = "the node refuses what its clients want to store"
		case !d.Enforced:
			effect = "the limit applies only once the data and its reserve have fitted, so the disk can fill up"
		}
		used := percent(d.Used, d.Limit)
		l.report(l.diskIsNear() || !d.Enforced, "",
			"the stored data takes %d %% of its %d MiB on the disk; %s%s",
			used, d.Limit>>20, effect, l.Store.noteAside())
	},
}, {
	name: "no_checkpoint", alert: "FoxMQNoCheckpoint", severity: inspect.Warning, after: 5 * time.Minute,
	title: "no checkpoint is made", remedy: "see the node's log for the cause",
	find: func(l *check) {
		orders := l.growth("rounds", l.Node.Round) > 64
		l.report(orders && l.Store != nil && l.now.Sub(l.Store.CheckpointTime) > recentWindow, "",
			"the node orders messages but makes no checkpoints, so its log grows and a restart takes longer")
	},
}, {
	name: "backlog_unreadable", alert: "FoxMQBacklogUnreadable", severity: inspect.Warning,
	title:  "the node lacks the history in which clients' messages wait",
	remedy: "run all nodes with --keep-stream, or give the messages up with foxmq quota set USER --at-limit drop",
	find: func(l *check) {
		l.reportGrowth("connections", l.Broker.BacklogsUnserved, 0,
			"clients were closed because this node cannot read their messages from the history")
	},
}, {
	name: "backlog_stalled", alert: "FoxMQBacklogStalled", severity: inspect.Warning,
	title:  "connected clients do not get the messages that wait in the history",
	remedy: "find the clients in the log and let them acknowledge, or make room; see foxmq limits and foxmq quota list",
	find: func(l *check) {
		l.report(l.Broker.BacklogsStalled > 0, "",
			"clients whose backlog in the history has not moved for a minute: %d", l.Broker.BacklogsStalled)
	},
}, {
	name: "history_incomplete", alert: "FoxMQHistoryIncomplete", severity: inspect.Warning,
	title: "parts of the history are lost", remedy: "check the disk; foxmq history show says what is left",
	find: func(l *check) {
		l.report(l.History.Low, "space", "old history is deleted early because the disk is nearly full")
		eachBridge(reportDeletedBacklog)(l)
		l.reportGrowth("segments", l.History.Lost, 0,
			"segments of the history were damaged, or the disk did not keep up with them")
	},
}}

// reportDeletedBacklog names a bridge whose backlog a full disk has cut. The loss is counted only
// when the bridge gets to the gap, and its remote system may be out of reach for days.
func reportDeletedBacklog(l *check, b *bridge.Status, subject string) {
	if l.History.Low && b.Place > 0 && b.Place < l.History.First {
		l.report(true, subject, "%s: this node has deleted up to %d waiting messages for lack of disk space",
			subject, l.History.First-b.Place)
	}
}

var loadKinds = []kind{{
	name: "processor_too_slow", alert: "FoxMQProcessorTooSlow", severity: inspect.Warning, brief: true,
	title:  "this processor is too slow for this load",
	remedy: "publish less, raise the node's CPU limit, or move it to a faster machine",
	find: func(l *check) {
		l.report(l.shortage.processor != "", "", "%s: %s", l.kind.title, l.shortage.processor)
	},
}, {
	name: "link_too_slow", alert: "FoxMQLinkTooSlow", severity: inspect.Warning, brief: true,
	title:  "this link is too slow for this load",
	remedy: "publish less, or give the node a faster link",
	find: func(l *check) {
		l.report(l.shortage.link != "", "", "%s: %s", l.kind.title, l.shortage.link)
	},
}, {
	name: "disk_too_slow", alert: "FoxMQNodeLags", severity: inspect.Warning, brief: true,
	title:  "this disk is too slow for this load",
	remedy: "publish less, or give the node a faster disk",
	find: func(l *check) {
		l.report(l.shortage.disk != "", "", "%s: %s", l.kind.title, l.shortage.disk)
	},
}, {
	name: "feed_too_slow", alert: "FoxMQNodeLags", severity: inspect.Warning, brief: true,
	title:  "this follower's feed is too slow for this load",
	remedy: "on a long route, give it some minutes to speed up; otherwise check the feeder and the links between them",
	find: func(l *check) {
		l.report(l.shortage.feed != "", "", "%s: %s", l.kind.title, l.shortage.feed)
	},
}}

// These reasons for not being ready have their own kinds of problem, and are not reported
// as not_ready.
const (
	reasonNoQuorum = "no quorum"
	reasonBehind   = "behind"
)

// meanwhile ends the remedy of a problem that stops the order.
const meanwhile = "with --stall-dispatch=local, a node's own clients reach each other meanwhile"

const startMissing = "start the missing nodes, or let UDP pass to their addresses; "

var nodeKinds = []kind{{
	name: "no_quorum", alert: "FoxMQNoQuorum", severity: inspect.Critical, brief: true,
	title:  "the node has no quorum",
	remedy: startMissing + meanwhile,
	find: func(l *check) {
		reached, itself := l.Node.Connected+1, ", itself included"
		if l.IsFollower() {
			reached, itself = l.Node.Connected, ""
		}

		needed := event.Members(l.Node.Members).Quorum()
		before := len(l.found)
		l.report(l.Reason == reasonNoQuorum || l.Node.Withdrawn != "" && reached < needed && !l.Node.Quorum, "",
			"the node reaches %d of %d members%s, and ordering needs %d, so publishes wait (see --stall-dispatch)",
			reached, l.Node.Members, itself, needed)
		if len(l.found) > before {
			l.found[before].Remedy = startMissing + cmp.Or(l.WhyNoEarlyClients, meanwhile)
		}
	},
}, {
	name:     "withdrawn",
	alert:    "FoxMQNodeWithdrawn",
	severity: inspect.Critical,
	title:    "the node serves no clients",
	remedy:   "check its disk, processor and network; it admits clients again by itself",
	find: func(l *check) {
		l.report(l.Node.Withdrawn != "", "", "the node has closed its clients and admits none: %s", l.Node.Withdrawn)
	},
}, {
	name: "data_lost", alert: "FoxMQNotReady", severity: inspect.Critical,
	title: "all members have lost their data",
	find: func(l *check) { // the text of the reason includes the remedy
		l.report(strings.HasPrefix(l.Reason, recovery.AllLost), "", "%s", l.Reason)
	},
}, {
	name: "not_ready", alert: "FoxMQNotReady", severity: inspect.Critical, brief: true,
	title: "the node is not ready", remedy: "if that lasts, see docs/troubleshooting.md",
	find: func(l *check) {
		told := l.Reason == reasonNoQuorum || l.Reason == reasonBehind ||
			strings.HasPrefix(l.Reason, recovery.AllLost) ||
			l.Node.Disk != "" || l.Node.Withdrawn != ""
		if l.Reason == "" || told || !l.mayName() {
			return
		}

		p := l.kind.problem(l.Member, "", "the node is not ready: "+l.Reason)
		if strings.HasSuffix(l.Reason, recovery.AwaitsFounders) {
			p.Remedy = cmp.Or(l.WhyNoEarlyClients, meanwhile) // the reason has the remedy itself
		}
		l.found = append(l.found, p)
	},
}, {
	name: "behind", alert: "FoxMQNodeLags", severity: inspect.Warning, brief: true,
	title: "the node is behind the others", remedy: "if that lasts, check its processor, disk and network",
	find: func(l *check) {
		l.report(l.Reason == reasonBehind, "", "the node is not ready: it is behind the others")
	},
}, {
	name: "order_stalled", alert: "FoxMQOrderStalled", severity: inspect.Critical, after: time.Minute,
	title: "nothing is ordered", remedy: "see what the other nodes report; without a quorum, see --stall-dispatch",
	find: func(l *check) { // the subject is the index, so the one-minute delay starts again whenever the index advances
		l.report(l.Node.PoolCount > 0, fmt.Sprint("index ", l.Node.Index), "transactions wait, and none is applied")
	},
}, {
	name: "pool_nearly_full", alert: "FoxMQPoolNearlyFull", severity: inspect.Warning, brief: true,
	title: "publishers are slowed", remedy: "publish less, or find out what slows the cluster",
	find: func(l *check) {
		used := l.use(limitPending)
		l.report(used >= nearLimit, "", "clients publish more than the cluster orders: --%s is %d %% used",
			limitPending, used)
	},
}, {
	name: "clock_wrong", alert: "FoxMQClockWrong", severity: inspect.Warning,
	title: "the system clock is wrong", remedy: "correct it, for example by NTP",
	find: func(l *check) {
		if ahead := l.Node.ClockAhead; ahead != nil && ahead.Abs() > node.ClockTolerance {
			const format = "the system clock is %v %s those of the other members"
			l.report(*ahead > 0, "", format, ahead.Round(time.Second), "ahead of")
			l.report(*ahead < 0, "", format, -ahead.Round(time.Second), "behind")
		}
	},
}, {
	name: "key_used_twice", alert: "FoxMQKeyUsedTwice", severity: inspect.Critical,
	title: "the node's key is used twice", remedy: "stop the other process, then restart this node",
	find: func(l *check) {
		l.report(l.Node.Double > 0 || l.Gossip != nil && l.Gossip.Doubles > 0,
			"", "another process uses this node's key")
	},
}}
