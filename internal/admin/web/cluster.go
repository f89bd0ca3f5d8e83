package web

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A meter shows a warning once nearLimit per cent of its limit are used, and an alarm from atLimit
// per cent on.
const nearLimit, atLimit = inspect.NearPercent, 95

// cluster combines this node's view of the members with their own reports.
type cluster struct {
	admin.MemberList
	Nodes  []node
	Self   inspect.Node
	Ready  int     // how many nodes are ready
	Meters []meter // for the limits of the replicated state
}

type node struct {
	admin.Member
	Says    *inspect.Node // the node's report; nil if it did not answer
	Silence string        // why it did not answer
	Meters  []meter
}

// Shortages returns the node's reports that its processor, disk, link or feed is too slow.
func (n node) Shortages() (found []inspect.Problem) {
	for _, kind := range []string{"processor_too_slow", "disk_too_slow", "link_too_slow", "feed_too_slow"} {
		if p := container.Find(n.Says.Problems, func(p inspect.Problem) bool { return p.Kind == kind }); p.Kind != "" {
			found = append(found, p)
		}
	}
	return found
}

// Traffic returns the node's traffic with each peer. A faulty node could report any number
// of peers.
func (n node) Traffic() []inspect.Traffic {
	if n.Says.Load == nil {
		return nil
	}
	all := n.Says.Load.Traffic
	return all[:min(len(all), event.MaxMembers)]
}

// meter shows how much of a limit is used.
type meter struct {
	inspect.Limit
	Node int
}

// Percent returns the use of the limit, from 0 to 100.
func (m meter) Percent() float64 { return min(max(100*float64(m.Used)/float64(max(m.Max, 1)), 0), 100) }

// Tone returns the CSS class that colours the meter.
func (m meter) Tone() string {
	switch {
	case m.Percent() >= atLimit:
		return "bad"
	case m.Percent() >= nearLimit:
		return "warn"
	}
	return "c1"
}

func members(v *visit) (any, error) { return v.get[admin.MemberList]("/v1/members") }

func membersPage(v *visit) (any, error) {
	list, err := v.get[admin.MemberList]("/v1/members")

	// A node that is still reading its disk knows no rules, but can show its links.
	trust, _ := v.get[*admin.Trust]("/v1/trust")

	reports, _ := v.get[inspect.Nodes]("/v1/nodes")
	fetching := slices.DeleteFunc(reports.Data, func(n inspect.Node) bool { return n.History.StillFetches() == "" })
	return struct {
		admin.MemberList
		Trust    *admin.Trust
		Fetching []inspect.Node
	}{list, trust, fetching}, err
}

func askCluster(v *visit) (*cluster, error) {
	list, err := v.get[admin.MemberList]("/v1/members")
	if err != nil {
		return nil, err
	}
	answers, err := v.get[inspect.Nodes]("/v1/nodes")
	if v.OnFollower { // it has only its own report
		list.Members = container.Map(answers.Data, func(n inspect.Node) admin.Member {
			return admin.Member{Node: n.Node, Self: true, Connected: true}
		})
	}
	return join(list, answers), err
}

func join(list admin.MemberList, answers inspect.Nodes) *cluster {
	c := &cluster{MemberList: list}
	for _, m := range list.Members {
		silent := container.Find(answers.Meta.Silent, func(s rpc.Silent) bool { return s.Node == m.Node })
		n := node{Member: m, Silence: silent.Reason}
		if i := slices.IndexFunc(answers.Data, func(a inspect.Node) bool { return a.Node == m.Node }); i >= 0 {
			n.Says = &answers.Data[i]
			n.Meters = meters(n.Says, false)
			if n.Says.Ready && !m.Unresponsive {
				c.Ready++
			}
			if m.Self {
				c.Self, c.Meters = *n.Says, meters(n.Says, true)
			}
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

func meters(n *inspect.Node, replicated bool) (all []meter) {
	const most = 32 // a faulty peer could report any number of limits
	for _, l := range n.Limits {
		if l.Cluster == replicated && l.Max > 0 && len(all) < most {
			all = append(all, meter{l, n.Node})
		}
	}
	return all
}

// Fullest returns the four limits that are nearest to being reached. For each limit it takes the
// node with the highest use.
func (c *cluster) Fullest() (fullest []meter) {
	const shown = 4
	all := slices.Clone(c.Meters)
	for _, n := range c.Nodes {
		all = append(all, n.Meters...)
	}
	slices.SortStableFunc(all, func(a, b meter) int { return cmp.Compare(b.Percent(), a.Percent()) })
	for _, m := range all {
		if len(fullest) < shown &&
			!slices.ContainsFunc(fullest, func(other meter) bool { return other.Name == m.Name }) {
			fullest = append(fullest, m)
		}
	}
	return fullest
}

func history(v *visit) (any, error) {
	kept, err := v.get[admin.Kept]("/v1/stream")
	if err != nil {
		return nil, err
	}
	c, err := askCluster(v)
	return map[string]any{"Keep": kept.Keep, "Ranges": v.paginate(kept.Ranges, pageRows), "Cluster": c}, err
}
