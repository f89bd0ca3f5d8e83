package apiclient

import (
	"context"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
)

// Unordered lists the filters of the unordered topics.
func (c *Client) Unordered(ctx context.Context) (Raw[admin.UnorderedList], error) {
	return c.ask(ctx, http.MethodGet, "/v1/unordered", nil)
}

// SetUnordered replaces the list of unordered topics. Without filters, all topics are ordered again.
func (c *Client) SetUnordered(ctx context.Context, filters ...string) (admin.UnorderedList, error) {
	change := admin.UnorderedChange{Filters: append([]string{}, filters...)} // the node refuses null
	return call[admin.UnorderedList](ctx, c, http.MethodPut, "/v1/unordered", change)
}
