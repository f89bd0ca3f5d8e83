package apiclient

import (
	"context"
	"net/http"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Queues lists the queues.
func (c *Client) Queues(ctx context.Context) (Raw[admin.QueueList], error) {
	return c.ask(ctx, http.MethodGet, "/v1/queues", nil)
}

// SetQueue creates a queue, or changes those of its settings that are not zero.
func (c *Client) SetQueue(ctx context.Context, name string, settings admin.QueueSettings) error {
	err := c.change(ctx, http.MethodPut, "/v1/queues/"+pathSegment(name), settings)
	if err != nil && strings.Contains(err.Error(), `unknown field "at_limit"`) {
		return hint.With(err, "that node runs an older foxmq, whose queues always drop; upgrade all nodes first")
	}
	return err
}

// RemoveQueue removes a queue and its messages.
func (c *Client) RemoveQueue(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodDelete, "/v1/queues/"+pathSegment(name), nil)
}
