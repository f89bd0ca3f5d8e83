package apiclient

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Spare asks whether the cluster can do without some members now, or without this node if none is
// given. It allows more than the client's Timeout, since the node may wait twice for a member that hangs.
func (c *Client) Spare(ctx context.Context, without ...int) (inspect.Spare, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout+2*rpc.Timeout)
	defer cancel()

	path := withParam("/v1/spare", "without", strings.Join(container.Map(without, strconv.Itoa), ","))
	answer, err := getUntimed[inspect.Spare](ctx, c, path)
	if IsNotFound(err) {
		answer, err = c.spareByReadiness(ctx, without)
	}
	return answer, c.WithAddr(err)
}

// spareByReadiness answers for a node of a release that does not know the question.
func (c *Client) spareByReadiness(ctx context.Context, without []int) (inspect.Spare, error) {
	list, err := getUntimed[admin.MemberList](ctx, c, "/v1/members")
	if err != nil {
		return inspect.Spare{}, err
	}
	reports, err := getUntimed[inspect.Nodes](ctx, c, "/v1/nodes")
	if err != nil {
		return inspect.Spare{}, err
	}

	self := slices.IndexFunc(list.Members, func(m admin.Member) bool { return m.Self })
	if self < 0 && len(reports.Data) == 1 && len(without) == 0 {
		return inspect.SpareFollower(reports.Data[0].Node), nil
	}
	if self >= 0 && len(without) == 0 {
		without = []int{list.Members[self].Node}
	}
	return inspect.JudgeSpare(inspect.Standings(reports, list.Unresponsive()), without), nil
}

// getUntimed sends a GET request that only ctx limits, and decodes the answer.
func getUntimed[T any](ctx context.Context, c *Client, path string) (answer T, _ error) {
	raw, err := c.exchange(ctx, http.MethodGet, path, nil)
	if err != nil {
		return answer, err
	}
	return Raw[T](raw).Decode()
}
