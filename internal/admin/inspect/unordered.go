package inspect

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/unordered"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// indexPoll is the pause between two looks at whether a node has applied an index.
const indexPoll = 10 * time.Millisecond

// Routes finds the nodes that the members' unordered messages do not reach.
type Routes struct {
	mesh        *unordered.Mesh
	applied     func() uint64
	unreachable *rpc.Question[routesQuery, []int]
}

type routesQuery struct {
	Index uint64 `json:"index"` // answer once this index is applied, and so for the asker's list
}

// NewRoutes returns a Routes and registers its RPC. The function returns the last applied index.
func NewRoutes(members *rpc.Members, mesh *unordered.Mesh, applied func() uint64) *Routes {
	r := &Routes{mesh: mesh, applied: applied}
	r.unreachable = rpc.Define(members, "unordered.unreachable", r.unreachableHere)
	return r
}

func (r *Routes) unreachableHere(ctx context.Context, q *routesQuery) ([]int, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()

	for r.applied() < q.Index {
		if !pace.Sleep(ctx, indexPoll) {
			return nil, ctx.Err()
		}
	}
	r.mesh.AwaitConfirmed(ctx)
	return r.mesh.Unreachable(), nil
}

// Await waits until the members that answer use the list that took effect by the given index. It
// returns a warning for each that lacks a route.
func (r *Routes) Await(ctx context.Context, index uint64) (warnings []string) {
	answers, _ := r.unreachable.All(ctx, &routesQuery{index}) // the others miss a silent member, if it lives
	for _, a := range answers {
		if len(a.Value) == 0 {
			continue
		}

		named := a.Value[:min(len(a.Value), MaxNamed)]
		nodes := strings.Join(container.Map(named, strconv.Itoa), ", ")
		if more := len(a.Value) - len(named); more > 0 {
			nodes += fmt.Sprintf(" and %d more", more)
		}
		warnings = append(warnings,
			fmt.Sprintf("unordered messages of node %d have no route to node %s (unordered_unreachable)",
				a.Node, nodes))
	}
	return warnings
}
