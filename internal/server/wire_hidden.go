package server

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
)

const (
	maxHiddenNames = 1000        // in one answer
	hiddenTimeout  = time.Second // a slow member costs only a warning, so it must not delay commands
)

// hiddenRequest asks a member whether its users.toml has a name. An empty name stands for the names
// of all users of the cluster.
type hiddenRequest struct {
	Name string `json:"name,omitzero"`
}

type hiddenAnswer struct {
	Names []string `json:"names"`
}

type hiddenQuestion = rpc.Question[hiddenRequest, hiddenAnswer]

func (i *Instance) defineHiddenQuestion() *hiddenQuestion {
	return rpc.Define(i.members, "hidden-users", func(_ context.Context, r *hiddenRequest) (hiddenAnswer, error) {
		return hiddenAnswer{i.hiddenHere(r.Name)}, nil
	})
}

func (i *Instance) hiddenHere(name string) []string {
	switch {
	case name == "":
		all := i.clusterUsers.Hidden()
		return all[:min(len(all), maxHiddenNames)]
	case i.users.Knows(name):
		return []string{name}
	}
	return nil
}

// hiddenUsers implements admin.Config.Hidden. It asks only the members whose users.toml has other
// names than this node's, which are usually none.
func (i *Instance) hiddenUsers(ctx context.Context, name string) map[string][]int {
	nodes := map[string][]int{}
	for _, hidden := range i.hiddenHere(name) {
		nodes[hidden] = []int{i.Number()}
	}

	ctx, cancel := context.WithTimeout(ctx, hiddenTimeout)
	defer cancel()
	request := func(int) *hiddenRequest { return &hiddenRequest{name} }
	answers, _ := i.askHidden.Each(ctx, i.accessExchange.Unlike(access.UserNames), request)

	for _, a := range answers {
		for _, hidden := range a.Value.Names[:min(len(a.Value.Names), maxHiddenNames)] {
			nodes[hidden] = append(nodes[hidden], a.Node)
		}
	}
	return nodes
}
