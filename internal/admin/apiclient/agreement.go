package apiclient

import (
	"context"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// Claims lists the first 10,000 claims whose names begin with prefix.
func (c *Client) Claims(ctx context.Context, prefix string) (Raw[inspect.ClaimList], error) {
	return c.ask(ctx, http.MethodGet, withParam("/v1/claims?limit=10000", "prefix", prefix), nil)
}

// ReleaseClaim passes a vacant name on before its lease ends.
func (c *Client) ReleaseClaim(ctx context.Context, name string) error {
	_, err := c.ask(ctx, http.MethodDelete, "/v1/claims/"+pathSegment(name), nil)
	return err
}

// Timers lists the 10,000 earliest delayed messages.
func (c *Client) Timers(ctx context.Context) (Raw[inspect.TimerList], error) {
	return c.ask(ctx, http.MethodGet, "/v1/timers?limit=10000", nil)
}

// NextTimersRequest returns the request that continues a list of timers, as text for the user.
func NextTimersRequest(cursor string) string { return "GET /v1/timers?cursor=" + cursor }

// CountTimers counts the timers of a user.
func (c *Client) CountTimers(ctx context.Context, user string) (admin.TimerCount, error) {
	return call[admin.TimerCount](ctx, c, http.MethodGet, "/v1/timers/users/"+pathSegment(user), nil)
}

// CancelTimers cancels as many timers of a user as one request has time for.
func (c *Client) CancelTimers(ctx context.Context, user string) (admin.CancelledTimers, error) {
	return call[admin.CancelledTimers](ctx, c, http.MethodDelete, "/v1/timers/users/"+pathSegment(user), nil)
}
