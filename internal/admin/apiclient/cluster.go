package apiclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/node"
)

// Members returns the members, as the node sees them.
func (c *Client) Members(ctx context.Context) (admin.MemberList, error) {
	return clusterView[admin.MemberList](ctx, c, "/v1/members")
}

// Book returns the address book of the current members.
func (c *Client) Book(ctx context.Context) (admin.Book, error) {
	return clusterView[admin.Book](ctx, c, "/v1/members/book")
}

// Nodes returns the reports of all members that answer the node now.
func (c *Client) Nodes(ctx context.Context) (inspect.Nodes, error) {
	return clusterView[inspect.Nodes](ctx, c, "/v1/nodes")
}

// Limits returns the cluster's limits and the nodes' memory, with their use.
func (c *Client) Limits(ctx context.Context) (Raw[inspect.LimitList], error) {
	answer, err := c.ask(ctx, http.MethodGet, "/v1/limits", nil)
	return answer, hintOnOlderNode(err)
}

// clusterView gets a node's view of the cluster. Callers ask several nodes for it at once, so an
// error in decoding names the node too.
func clusterView[T any](ctx context.Context, c *Client, path string) (view T, _ error) {
	raw, err := c.ask(ctx, http.MethodGet, path, nil)
	if err != nil {
		return view, err
	}

	err = json.Unmarshal(raw, &view)
	return view, c.WithAddr(err)
}

// Approve makes the node approve the next list of members.
func (c *Client) Approve(ctx context.Context, approval admin.Approval) error {
	return c.change(ctx, http.MethodPut, "/v1/members/approval", approval)
}

// WithdrawApproval takes the node's approval back.
func (c *Client) WithdrawApproval(ctx context.Context) error {
	return c.change(ctx, http.MethodDelete, "/v1/members/approval", nil)
}

// ChangedBy lists what a member last changed: of each kind, up to limit names that sort after the
// given one. With a limit of 0, the node chooses.
func (c *Client) ChangedBy(ctx context.Context, member int, after string, limit int) (admin.Changed, error) {
	path := withParam(fmt.Sprintf("/v1/members/%d/changed", member), "after", after)
	if limit > 0 {
		path = withParam(path, "limit", strconv.Itoa(limit))
	}
	return call[admin.Changed](ctx, c, http.MethodGet, path, nil)
}

// Level returns the machine level, and what the next one waits for.
func (c *Client) Level(ctx context.Context) (node.LevelStatus, error) {
	return call[node.LevelStatus](ctx, c, http.MethodGet, "/v1/level", nil)
}

// RaiseLevelWithout makes the node agree that the machine level may rise without some members.
func (c *Client) RaiseLevelWithout(ctx context.Context, members []int) (node.LevelStatus, error) {
	return call[node.LevelStatus](ctx, c, http.MethodPost, "/v1/level", admin.LevelRequest{Without: members})
}

// SetTime sets consensus time to the members' system clocks.
func (c *Client) SetTime(ctx context.Context) (admin.TimeSet, error) {
	return call[admin.TimeSet](ctx, c, http.MethodPost, "/v1/time", nil)
}

// Found starts a cluster without the members that it waits for.
func (c *Client) Found(ctx context.Context) (admin.Founded, error) {
	return call[admin.Founded](ctx, c, http.MethodPost, "/v1/found", nil)
}
