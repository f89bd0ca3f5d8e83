package status

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
)

// The kinds that report an unreachable member.
const (
	kindMissing  = "member_missing"
	kindNoAnswer = "no_answer"
)

// KindFetching is the kind of problem of a member that still fetches the history.
const KindFetching = "history_fetching"

var memberKinds = []kind{{
	name: kindMissing, alert: "FoxMQPeerDisconnected", severity: inspect.Warning, cluster: true, brief: true,
	title: "a member is not connected", remedy: "start it, or let UDP pass to its address",
	find: func(l *check) {
		for _, p := range l.Peers {
			l.report(!p.Connected, member(p.Member), "member %d is not connected", p.Member)
		}
	},
}, {
	name: "member_unresponsive", alert: "FoxMQPeerUnresponsive", severity: inspect.Warning, cluster: true,
	title: "a member is connected but takes no part in consensus", remedy: "check its disk, processor and log",
	find: func(l *check) {
		for _, p := range l.Node.Peers {
			l.report(p.Unresponsive, member(p.Member),
				"member %d is connected but does not keep up, so the other members take over its work", p.Member)
		}
	},
}, {
	// After a start, a member asks once for the history before its oldest, which nobody may have.
	name: KindFetching, alert: "FoxMQHistoryFetching", severity: inspect.Warning,
	after: 2 * time.Second, brief: true,
	title:  "a member still fetches the history",
	remedy: "before you stop or wipe another member, ask it with foxmq health --spare",
	find: func(l *check) {
		l.report(l.History.Fetching > 0 && !l.IsFollower(), "", "this member %s", l.StillFetches())
	},
}, {
	name: kindNoAnswer, alert: "FoxMQDown", severity: inspect.Warning, cluster: true,
	title: "a node does not answer", remedy: "check its process and its log",
}, {
	name: "member_misbehaves", alert: "FoxMQMemberMisbehaves", severity: inspect.Critical,
	title: "a member breaks the protocol", remedy: "check whether that machine is compromised or faulty",
	find: func(l *check) {
		for _, p := range l.Peers {
			if seen := l.PeerView(p.Member); l.breaksRules(&p, &seen) {
				l.report(true, member(p.Member), "%s", offences(&p, &seen))
			}
		}
	},
}, {
	name: "member_throttled", alert: "FoxMQMemberThrottled", severity: inspect.Warning,
	title: "a member connects or sends requests too often", remedy: "check whether it keeps crashing",
	find: func(l *check) {
		for _, p := range l.Peers {
			seen, subject := l.PeerView(p.Member), member(p.Member)
			crowds := l.growth(subject, p.Crowdings) > 0
			slowed := time.Duration(l.growth(subject+" slowed", uint64(seen.Slowed))) >= throttledTooLong
			if !l.breaksRules(&p, &seen) && (crowds || slowed || p.KeptAway > 0) {
				l.report(true, subject, "%s", offences(&p, &seen))
			}
		}
	},
}, {
	name:     "state_disputed",
	alert:    "FoxMQStateDisputed",
	severity: inspect.Critical,
	cluster:  true,
	title:    "members disagree about the state",
	remedy:   "outvoted nodes replace their state by themselves; if no state leads, stop all nodes and run foxmq members recover on one",
	find: func(l *check) {
		differed := l.growth("", l.Node.Disputes)
		l.report(l.Node.Split != "", "sides", "the states differ: %s", l.Node.Split)
		if differed == 0 || l.Node.Split != "" {
			return
		}

		p := l.kind.problem(l.Member, "", fmt.Sprintf("votes on the state have differed: %d", l.Node.Disputes))
		p.Remedy = "if all nodes are ready and that count stops growing, it has healed; otherwise some node has a wrong state, or lies"
		l.found = append(l.found, p)
	},
}, {
	name: "declared_dead", alert: "FoxMQNodeDeclaredDead", severity: inspect.Info, cluster: true,
	title: "a member was declared dead", remedy: "if it was not down, find out why it hung or was cut off",
	find: func(l *check) {
		// The counts also grow while a node replays its log, which a follower's state does not show.
		if l.Node.State == "starting" || l.IsFollower() {
			return
		}
		for _, p := range append([]node.PeerStatus{{Member: l.Member, Deaths: l.Node.Deaths}}, l.Node.Peers...) {
			l.report(l.past != nil && l.growth(member(p.Member), p.Deaths) > 0, member(p.Member),
				"member %d was declared dead lately, and its clients' wills were sent", p.Member)
		}
	},
}, {
	name: "strangers", alert: "FoxMQStrangersAtClusterPort", severity: inspect.Info, brief: true,
	title: "unknown hosts try to connect to the cluster's port", remedy: "block them with a firewall",
	find: func(l *check) {
		const text = "attempts to connect at the cluster's port were refused"
		switch g := l.Gossip; {
		case g == nil:
		case l.Node.Machine.Followers > 0: // they are turned away too, if many connect at once
			l.reportGrowth("wrong keys", g.Strangers, 0, text)
		default:
			l.reportGrowth("", g.Strangers+g.TurnedAway, 0, text)
		}
	},
}}

// member returns the text that names a member in reports of problems.
func member(number int) string { return "member " + strconv.Itoa(number) }

// breaksRules reports whether a peer has ever forked (signed two conflicting events), or has
// recently sent malformed or forbidden messages.
func (l *check) breaksRules(p *gossip.PeerStatus, seen *node.PeerStatus) bool {
	return l.growth(member(p.Member)+" breaches", p.Malformed+p.Breaches+seen.BadSignatures) > 0 || seen.Forks > 0
}

// throttledTooLong is how long this node must have rate-limited a peer before that is reported as
// a problem.
const throttledTooLong = 10 * time.Second

// offences describes a peer's protocol violations and rate limiting since this node's start, and
// for how much longer the peer is blocked.
func offences(p *gossip.PeerStatus, seen *node.PeerStatus) string {
	var all []string
	add := func(what string, count uint64) {
		if count > 0 {
			all = append(all, fmt.Sprintf("%s %d", what, count))
		}
	}
	add("malformed", p.Malformed)
	add("breaches", p.Breaches)
	add("crowdings", p.Crowdings)
	add("bad signatures", seen.BadSignatures)
	add("forks", seen.Forks)
	if seen.Slowed >= throttledTooLong {
		all = append(all, "slowed for "+seen.Slowed.Round(time.Second).String())
	}
	if p.KeptAway > 0 {
		all = append(all, "kept away for "+p.KeptAway.Round(time.Second).String())
	}
	return fmt.Sprintf("member %d is misbehaving: %s", p.Member, strings.Join(all, ", "))
}
