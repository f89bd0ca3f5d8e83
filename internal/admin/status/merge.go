package status

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/cluster/follower"
)

// maxProblems is how many problems are accepted from one node. A correct node reports fewer.
var maxProblems = 2 * len(kinds) * (maxSubjects + 1)

// Merge returns the problems of several nodes, the most severe first. A problem of the whole
// cluster appears once, with the text of the first node that reports it. Other nodes may be
// faulty, so a further report only adds its node to Problem.Nodes, and may raise Problem.Lost.
// Nodes of earlier releases report no problems, so Merge derives their problems from the rest of
// their status.
func Merge(nodes []*Status) []inspect.Problem {
	type identity struct {
		key
		severity inspect.Severity
	}
	all, merged := []inspect.Problem{}, map[identity]int{}

	// The highest count of lost messages, by index in all; a node may have missed some.
	mostLost := map[int]uint64{}
	for _, s := range nodes {
		reported := s.Problems
		if reported == nil {
			reported = (&check{Status: s, now: time.Now()}).all()
		}
		for _, p := range reported[:min(len(reported), maxProblems)] {
			// A faulty peer may send any text or severity.
			p.Nodes, p.Kind, p.Subject, p.Text, p.Remedy = []int{s.Member}, printable(p.Kind),
				printable(p.Subject), printable(p.Text), printable(p.Remedy)
			if !slices.Contains(severities, p.Severity) {
				p.Severity = inspect.Warning
			}
			if _, err := p.Since.MarshalJSON(); err != nil { // decoding accepts more time zones
				p.Since = time.Time{}
			}
			id := identity{key{p.Kind, p.Subject}, p.Severity}
			switch i, known := merged[id]; {
			case !p.Cluster:
				all = append(all, p)
			case !known:
				merged[id], all = len(all), append(all, p)
			case !slices.Contains(all[i].Nodes, s.Member):
				all[i].Nodes, mostLost[i] = append(all[i].Nodes, s.Member), max(mostLost[i], p.Lost)
				slices.Sort(all[i].Nodes)
			}
		}
	}
	for i, lost := range mostLost {
		if p := &all[i]; p.Lost > 0 && lost > p.Lost {
			p.Lost, p.Text = lost, fmt.Sprintf("%s (another node has counted %d)", p.Text, lost)
		}
	}
	sortProblems(all)
	return all
}

var severities = []inspect.Severity{inspect.Critical, inspect.Warning, inspect.Info}

func sortProblems(all []inspect.Problem) {
	slices.SortStableFunc(all, func(a, b inspect.Problem) int {
		return cmp.Or(
			cmp.Compare(slices.Index(severities, a.Severity), slices.Index(severities, b.Severity)),
			cmp.Compare(kindIndex(a.Kind), kindIndex(b.Kind)),
			cmp.Compare(a.Nodes[0], b.Nodes[0]),
		)
	})
}

// ClusterProblems merges the problems in the nodes' answers. The argument self is this node's
// number. The function bridges is called only if a node runs an earlier release.
func ClusterProblems(self int, nodes inspect.Nodes, bridges func() bridge.Overview) []inspect.Problem {
	var all []*Status
	own := &Status{Member: self, Problems: []inspect.Problem{}}
	for i := range nodes.Data {
		switch n := &nodes.Data[i]; {
		case n.Node == self:
			own.Problems = append(own.Problems, n.Problems...)
		case follower.Is(n.Node):
			all = append(all, &Status{Member: n.Node, Problems: onlyOfNode(n.Problems)})
		case n.Problems == nil:
			all = append(all, earlierStatus(n, len(nodes.Data)+len(nodes.Meta.Silent), bridges()))
		default:
			all = append(all, &Status{Member: n.Node, Problems: n.Problems})
		}
	}
	for _, silent := range nodes.Meta.Silent {
		subject := member(silent.Node)
		if !slices.ContainsFunc(own.Problems,
			func(p inspect.Problem) bool { return p.Kind == kindMissing && p.Subject == subject }) {
			own.Problems = append(own.Problems,
				kinds[kindIndex(kindNoAnswer)].problem(self, subject, subject+" did not answer: "+silent.Reason))
		}
	}
	return Merge(append([]*Status{own}, all...))
}

// onlyOfNode returns a follower's problems as its own, so that none stands for the cluster or
// changes what a member has reported.
func onlyOfNode(problems []inspect.Problem) []inspect.Problem {
	own := append([]inspect.Problem{}, problems...)
	for i := range own {
		own[i].Cluster = false
	}
	return own
}

// Complete merges the problems of nodes that were asked directly with a member's list of the whole
// cluster, which may be nil. What a node says about itself goes before what the list says.
func Complete(asked []*Status, list []inspect.Problem) []inspect.Problem {
	var members, followers []*Status
	direct := map[int]bool{}
	for _, s := range asked {
		direct[s.Member] = true
		if s.IsFollower() {
			followers = append(followers, &Status{Member: s.Member, Problems: onlyOfNode(s.Problems)})
		} else {
			members = append(members, s)
		}
	}

	var others []*Status
	for _, p := range list {
		for _, node := range p.Nodes[:min(len(p.Nodes), follower.FirstNumber)] {
			if p.Cluster || !direct[node] {
				others = append(others, &Status{Member: node, Problems: []inspect.Problem{p}})
			}
		}
	}
	return Merge(slices.Concat(members, others, followers))
}

// earlierStatus rebuilds as much as possible of the status of a node that runs an earlier release,
// from that node's report.
func earlierStatus(n *inspect.Node, members int, bridges bridge.Overview) *Status {
	s := &Status{Member: n.Node, Ready: n.Ready, Reason: n.Reason, Limits: n.Limits}
	s.Node.Members, s.Node.Connected = members, n.Peers
	s.Broker.QueueDropped = uint64(math.Ceil(min(max(n.Dropped, 0), 1e12)))
	for _, b := range bridges.Bridges {
		known := bridge.Status{Name: b.Name, Owned: true, Paused: b.State == "paused"}
		if b.Owner != nil && *b.Owner == n.Node {
			known.Failing = b.Problem != ""
			known.Problem = b.Problem
			known.LagSeconds = b.LagSeconds
			known.DeadLetters = b.Refused
		} else if i := slices.IndexFunc(b.Unfit, func(u bridge.Unfit) bool { return u.Node == n.Node }); i >= 0 {
			known.Unfit, known.Problem = true, b.Unfit[i].Reason
		}
		s.Bridges = append(s.Bridges, known)
	}
	return s
}
