package apiclient

import (
	"context"
	"fmt"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Queues lists the queues.
func (c *Client) Queues(ctx context.Context) (Raw[admin.QueueList], error) {
	return c.ask(ctx, http.MethodGet, "/v1/queues", nil)
}

// Queue returns the queue with the name.
func (c *Client) Queue(ctx context.Context, name string) (admin.Queue, error) {
	return call[admin.Queue](ctx, c, http.MethodGet, "/v1/queues/"+pathSegment(name), nil)
}

// SetQueue creates a queue, or changes those of its settings that are not zero.
func (c *Client) SetQueue(ctx context.Context, name string, settings admin.QueueSettings) error {
	err := c.change(ctx, http.MethodPut, "/v1/queues/"+pathSegment(name), settings)
	if IsUnknownField(err, "at_limit") {
		return hint.With(err, "that node runs an older foxmq, whose queues always drop; upgrade all nodes first")
	}
	if IsUnknownField(err, "") {
		return hint.With(err, "that node runs an older foxmq, which lacks this setting; upgrade all nodes first")
	}
	return err
}

// RemoveQueue removes a queue and its messages.
func (c *Client) RemoveQueue(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodDelete, "/v1/queues/"+pathSegment(name), nil)
}

// PurgeQueue discards a queue's waiting messages. It may take several requests.
func (c *Client) PurgeQueue(ctx context.Context, name string) (admin.QueueRepair, error) {
	return c.repairQueue(ctx, name, "purge")
}

// ResendDeadLetters moves a queue's dead letters back into it. It may take several requests.
func (c *Client) ResendDeadLetters(ctx context.Context, name string) (admin.QueueRepair, error) {
	return c.repairQueue(ctx, name, "resend")
}

func (c *Client) repairQueue(ctx context.Context, name, action string) (admin.QueueRepair, error) {
	return admin.FinishRepair(func(from uint64) (admin.QueueRepair, error) {
		path := fmt.Sprintf("/v1/queues/%s/%s?continue=%d", pathSegment(name), action, from)
		return call[admin.QueueRepair](ctx, c, http.MethodPost, path, nil)
	})
}
