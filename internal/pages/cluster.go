package pages

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/inspect"
)

// Per cent of a limit from which on it is pointed out.
const nearLimit, atLimit = 80, 95

// cluster joins how this node sees the members with what they say of themselves.
type cluster struct {
	admin.MemberList
	Nodes  []node
	Self   inspect.Node
	Ready  int     // nodes
	Meters []meter // of the replicated state
}

type node struct {
	admin.Member
	Says    *inspect.Node // nil: it did not answer
	Silence string        // why not
	Meters  []meter
}

// meter is the use of a limit.
type meter struct {
	inspect.Limit
	Node int
}

// Percent is from 0 to 100.
func (m meter) Percent() float64 { return min(max(100*float64(m.Used)/float64(m.Max), 0), 100) }

// Tone is the class that colours the meter.
func (m meter) Tone() string {
	switch {
	case m.Percent() >= atLimit:
		return "bad"
	case m.Percent() >= nearLimit:
		return "warn"
	}
	return "c1"
}

func members(v *visit) (any, error) { return get[admin.MemberList](v, "/v1/members") }

func nodes(v *visit) (any, error) { return askCluster(v) }

func askCluster(v *visit) (*cluster, error) {
	list, err := get[admin.MemberList](v, "/v1/members")
	if err != nil {
		return nil, err
	}
	answers, err := get[inspect.Nodes](v, "/v1/nodes")
	return join(list, answers), err
}

func join(list admin.MemberList, answers inspect.Nodes) *cluster {
	c := &cluster{MemberList: list}
	for _, m := range list.Members {
		n := node{Member: m}
		for _, silent := range answers.Meta.Silent {
			if silent.Node == m.Node {
				n.Silence = silent.Reason
			}
		}
		if i := slices.IndexFunc(answers.Data, func(a inspect.Node) bool { return a.Node == m.Node }); i >= 0 {
			n.Says = &answers.Data[i]
			n.Meters = meters(n.Says, false)
			if n.Says.Ready {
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
	const most = 16 // a peer may lie
	for _, l := range n.Limits {
		if l.Cluster == replicated && l.Max > 0 && len(all) < most {
			all = append(all, meter{l, n.Node})
		}
	}
	return all
}

// Fullest returns the limits that are used most, each on the node that uses most of it.
func (c *cluster) Fullest() (fullest []meter) {
	const shown = 4
	all := slices.Clone(c.Meters)
	for _, n := range c.Nodes {
		all = append(all, n.Meters...)
	}
	slices.SortStableFunc(all, func(a, b meter) int { return cmp.Compare(b.Percent(), a.Percent()) })
	for _, m := range all {
		if len(fullest) < shown && !slices.ContainsFunc(fullest, func(other meter) bool { return other.Name == m.Name }) {
			fullest = append(fullest, m)
		}
	}
	return fullest
}

type verdict struct{ Tone, Title, Detail string }

// Verdict answers whether the cluster is well.
func (c *cluster) Verdict() verdict {
	connected := 0
	for _, n := range c.Nodes {
		if n.Self || n.Connected {
			connected++
		}
	}
	switch worries := c.worries(); {
	case connected < c.Quorum:
		return verdict{"bad", "No quorum", fmt.Sprintf(
			"This node reaches %d of %d members, itself included, and ordering takes %d. Publishes wait: start the missing nodes.",
			connected, len(c.Nodes), c.Quorum)}
	case c.Ready == 0:
		return verdict{"bad", "No node is ready", worries}
	case worries != "":
		return verdict{"warn", "Needs attention", worries}
	case len(c.Nodes) == 1:
		return verdict{"good", "All is well", "This node runs alone: no other takes over if it fails."}
	case len(c.Nodes) == c.Quorum:
		return verdict{"good", "All is well", "All nodes are ready, and ordering takes all of them."}
	}
	return verdict{"good", "All is well", fmt.Sprintf("All nodes are ready. Ordering survives the loss of %s.", plural(len(c.Nodes)-c.Quorum, "node"))}
}

func (c *cluster) worries() string {
	var all []string
	for _, n := range c.Nodes {
		switch {
		case n.Forks > 0:
			all = append(all, fmt.Sprintf("Node %d has signed conflicting events.", n.Node))
		case n.Says == nil:
			all = append(all, fmt.Sprintf("Node %d did not answer: %s.", n.Node, short(n.Silence)))
		case !n.Says.Ready:
			all = append(all, fmt.Sprintf("Node %d is not ready: %s.", n.Node, short(n.Says.Reason)))
		case n.Says.Dropped > 0:
			all = append(all, fmt.Sprintf("Node %d drops messages for slow clients.", n.Node))
		}
	}
	for _, m := range c.Fullest() {
		if m.Percent() >= nearLimit {
			all = append(all, fmt.Sprintf("The limit “%s” is %.0f %% used.", short(m.Name), m.Percent()))
		}
	}
	return strings.Join(all, " ")
}
