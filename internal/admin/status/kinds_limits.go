package status

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/memory"
)

const (
	orRaise = ", or raise that setting under [limits] in foxmq.toml on all nodes"
	orEmpty = ", or see what takes it with foxmq limits, and empty or remove that"
)

var memoryKinds = []kind{{
	name: "memory_refuses", alert: "FoxMQMemoryFull", severity: inspect.Critical,
	title:  "the node refuses clients for lack of memory",
	remedy: "give the node more memory (--max-memory)" + orEmpty,
	find: func(l *check) {
		l.report(l.Memory.Refusing, "", "%s, so it refuses what its clients want to store", l.memoryUse())
	},
}, {
	name: "memory_nearly_full", alert: "FoxMQMemoryNearlyFull", severity: inspect.Warning,
	title:  "the node's memory is nearly full",
	remedy: "give the node more memory (--max-memory)" + orEmpty,
	find: func(l *check) {
		l.report(l.use(limitMemory) >= memory.WarnPercent && !l.Memory.Refusing, "", "%s", l.memoryUse())
	},
}, {
	name: "memory_bound_near", alert: "FoxMQMemoryNearlyFull", severity: inspect.Warning, cluster: true,
	title: "the stored data is near the memory bound",
	remedy: fmt.Sprintf("give the nodes more memory (--max-memory) or disk space if the bound is below %d GiB",
		limit.MaxStateBytes>>30) + orEmpty,
	find: func(l *check) {
		used := l.use(limitBound)
		l.report(used >= nearLimit, "", "the stored data takes %d %% of what the members can hold", used)
	},
}, {
	name: "memory_too_small", alert: "FoxMQMemoryTooSmall", severity: inspect.Warning,
	title:  "the node has less memory than the others",
	remedy: "give it more memory, or set the same --max-memory on all nodes",
	after:  3 * time.Second, // the members make their first offers one after another
	find: func(l *check) {
		m := &l.Memory
		l.report(m.Needed > 0, "",
			"the node has %d MiB of memory (%s), but needs about %d MiB for all that the others may store",
			m.Limit>>20, m.Source, m.Needed>>20)
	},
}}

func (l *check) memoryUse() string {
	return fmt.Sprintf("the node uses %d %% of its %d MiB of memory (%s)",
		l.use(limitMemory), l.Memory.Limit>>20, l.Memory.Source)
}

var limitKinds = []kind{{
	name: "session_nearly_full", alert: "FoxMQSessionNearlyFull", severity: inspect.Warning, cluster: true,
	title: "a session is full or nearly full",
	remedy: "let the client read or unsubscribe, use foxmq quota set USER --at-limit history, " +
		"remove its session" + orRaise,
	find: func(l *check) {
		l.reportNearest(l.scan.Sessions, func(_ inspect.Near, limit inspect.Limit) string {
			return "the limit on " + limit.Label() + setting(limit)
		})
	},
}, {
	name: "shared_diverted", alert: "FoxMQSharedDiverted", severity: inspect.Warning, cluster: true,
	title: "messages of a shared subscription lose their key's order, or stay with a subscriber that has left",
	remedy: "let subscribers acknowledge faster, add some, or raise session_waiting or session_waiting_bytes " +
		"under [limits] in foxmq.toml; one that has left passes its messages on when it next disconnects",
	find: func(l *check) {
		m := &l.Node.Machine
		text := "messages passed a full subscriber out of order, or stay with one that has left"
		if m.LastDiverted != "" {
			// Status.Public hides the name after these words.
			text += fmt.Sprintf(" (last in %s %.200q)", loss.Group, m.LastDiverted)
		}
		l.reportGrowth("", m.SharedDiverted, 0, text)
	},
}, {
	name: "quota_near", alert: "FoxMQUserNearLimit", severity: inspect.Warning, cluster: true,
	title:  "a user's quota is nearly reached",
	remedy: "reduce the user's usage, or raise the quota with foxmq quota set",
	find: func(l *check) {
		l.reportNearest(l.scan.Quotas, func(n inspect.Near, limit inspect.Limit) string {
			return fmt.Sprintf("its quota (%s = %s)", n.Pool, limit.Exact(limit.Max))
		})
	},
}, {
	name: "share_near", alert: "FoxMQUserNearLimit", severity: inspect.Warning, cluster: true,
	title:  "a user's share of a limit is nearly reached",
	remedy: "reduce the usage, which foxmq quota list shows" + orRaise,
	find: func(l *check) {
		l.reportNearest(l.scan.Shares, func(n inspect.Near, limit inspect.Limit) string {
			return "its share of the limit on " + limit.Label() + setting(l.clusterLimits[n.Limit].Limit)
		})
	},
}, {
	name: "cluster_limit_near", alert: "FoxMQLimitNear", severity: inspect.Warning, cluster: true,
	title:  "a limit of the cluster is nearly reached",
	remedy: "reduce the usage, which foxmq quota list shows" + orRaise,
	find: func(l *check) {
		for _, limit := range l.Limits {
			hasOwnKind := !limit.Cluster || limit.Scope == inspect.SessionScope || limit.Name == limitBound
			if used := percent(limit.Used, limit.Max); used >= nearLimit && !hasOwnKind {
				l.report(true, limit.Name, "the cluster's limit on %s is %d %% used%s",
					limit.Label(), used, setting(limit))
			}
		}
	},
}, {
	name: "cluster_limit_reached", alert: "FoxMQLimitReached", severity: inspect.Warning, cluster: true,
	title: "a limit of the cluster is reached", remedy: "see foxmq limits and docs/reference/limits.md",
	find: func(l *check) {
		m := &l.Node.Machine
		l.reportGrowth("retained messages", m.RetainedRefused, 0, "messages were not retained at a limit")
		l.reportGrowth("sessions", m.ConnectsRefused, 0, "connections were refused at a limit or share")
		l.reportGrowth("subscriptions", m.SubscriptionsRefused, 0, "subscriptions were refused at a limit")
		l.reportGrowth("waiting deliveries", m.QueueRefused, 0, "deliveries were not queued at a limit or share")
		l.reportGrowth("bans", m.BansRefused, 0, "bans were refused at their limit")
		l.reportGrowth("users", m.EntriesRefused, 0, "changes of users and other entries were refused at their limit")
	},
}, {
	name: "limits_differ", alert: "FoxMQLimitsNotApplied", severity: inspect.Warning, cluster: true, brief: true,
	title:  "members ask for a limit that does not apply",
	remedy: "set the same value under [limits] in foxmq.toml on all nodes",
	find: func(l *check) {
		for _, limit := range l.clusterLimits {
			if limit.Disputed() {
				l.report(true, limit.Setting, "%s is %s, but members ask for %s; a change needs %d that agree",
					limit.Setting, limit.Exact(limit.Max), limit.Asked(), event.Members(l.Node.Members).Quorum())
			}
		}
	},
}, {
	name: "limits_need_level", alert: "FoxMQLimitsNotApplied", severity: inspect.Warning, brief: true,
	title:  "the machine level is too low to change limits",
	remedy: "finish the upgrade; foxmq level says what it waits for",
	find: func(l *check) {
		for i, limit := range l.clusterLimits {
			if asked := l.unannounced[i]; asked != 0 && asked != limit.Max {
				l.report(true, limit.Setting, "[limits] has %s = %s, but it stays %s until machine level %d",
					limit.Setting, limit.Exact(asked), limit.Exact(limit.Max), level.AgreedLimits)
			}
		}
	},
}}

// setting returns " (key = value)" for a limit of the cluster. Earlier releases report no key.
func setting(limit inspect.Limit) string {
	if limit.Setting == "" {
		return ""
	}
	return fmt.Sprintf(" (%s = %s)", limit.Setting, limit.Exact(limit.Max))
}

// reportNearest reports each session or account of a list. The function names its limit.
func (l *check) reportNearest(list inspect.Nearest, describe func(inspect.Near, inspect.Limit) string) {
	for _, n := range list.Named {
		subject := subjectOf(n)
		l.report(true, subject, "%s uses %d %% of %s",
			subject, percent(n.Used, n.Max), describe(n, inspect.DescribeUse(n.Use)))
	}
	l.unnamed += list.Others
}

// subjectOf names a session or an account, in the form that hideTokens recognises.
func subjectOf(n inspect.Near) string {
	if n.Client == "" {
		return fmt.Sprintf("user %q", n.Holder)
	}

	// A long name must leave room for the rest of the text.
	client := fmt.Sprintf("%.128s", n.Client)
	return loss.Owner{Kind: loss.Client, Name: client, User: account.UserNamed(n.Holder.Name).Name}.String()
}
