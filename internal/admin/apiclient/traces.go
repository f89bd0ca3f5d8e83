package apiclient

import (
	"context"
	"net/http"

	"github.com/foxmq/foxmq/internal/trace"
)

// StartTrace starts a trace on all nodes.
func (c *Client) StartTrace(ctx context.Context, spec *trace.Spec) error {
	return c.change(ctx, http.MethodPost, "/v1/traces", spec)
}

// Trace returns the steps that a trace has recorded so far.
func (c *Client) Trace(ctx context.Context, name string) (trace.Log, error) {
	return call[trace.Log](ctx, c, http.MethodGet, "/v1/traces/"+pathSegment(name), nil)
}

// DeleteTrace stops a trace and deletes it.
func (c *Client) DeleteTrace(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodDelete, "/v1/traces/"+pathSegment(name), nil)
}
