package login

import (
	"context"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Present returns the nodes that are known to run, and so judge their wills themselves. The result
// standsIn is false on a follower, which never judges the wills of another node.
func (f *ruleFiles) Present(ctx context.Context) (nodes map[int]bool, standsIn bool) {
	if f.node.Follower {
		return nil, false
	}
	nodes = f.node.Linked()

	members := f.node.Members.Numbers()
	unlinked := slices.DeleteFunc(slices.Concat(members, f.node.Living()), func(n int) bool {
		return nodes[n] || n == f.node.Members.Self()
	})
	if len(unlinked) == 0 {
		return nodes, true
	}

	// A node may be connected only to other members. It counts as present if more of them say so than may lie.
	peers := slices.DeleteFunc(slices.Clone(members), func(n int) bool { return !nodes[n] })
	answers, _ := f.askLinks.Each(ctx, peers, func(int) *nodeList { return &nodeList{Nodes: unlinked} })
	for _, n := range unlinked {
		reaches := func(a rpc.Answer[nodeList]) bool { return slices.Contains(a.Value.Nodes, n) }
		if container.Count(answers, reaches) > event.Members(len(members)).Faulty() {
			nodes[n] = true
		}
	}
	return nodes, true
}

// nodeList is the request and the answer of the question "links". Its format is released.
type nodeList struct {
	Nodes []int `json:"nodes"`
}

// defineLinksQuestion lets a member ask another member which of some nodes are connected to that one.
func defineLinksQuestion(node Node) *rpc.Question[nodeList, nodeList] {
	const longestAnswer = 64 << 10

	return rpc.DefineUrgent(node.Members, "links", func(_ context.Context, asked *nodeList) (nodeList, error) {
		linked := node.Linked()
		return nodeList{Nodes: slices.DeleteFunc(asked.Nodes, func(n int) bool { return !linked[n] })}, nil
	}).AtMost(longestAnswer)
}
