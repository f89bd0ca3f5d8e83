package apiclient

import (
	"context"
	"fmt"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
)

// Bans lists the active bans.
func (c *Client) Bans(ctx context.Context) (Raw[admin.BanList], error) {
	return c.ask(ctx, http.MethodGet, "/v1/bans", nil)
}

// AddBan bans a client, a user or an address from the cluster.
func (c *Client) AddBan(ctx context.Context, ban admin.BanRequest) (admin.Ban, error) {
	return call[admin.Ban](ctx, c, http.MethodPost, "/v1/bans", ban)
}

// RemoveBan lifts a ban.
func (c *Client) RemoveBan(ctx context.Context, kind, value string) error {
	return c.change(ctx, http.MethodDelete, "/v1/bans/"+pathSegment(kind)+"/"+pathSegment(value), nil)
}

// Disconnect closes an MQTT client's connection, on whichever node it is.
func (c *Client) Disconnect(ctx context.Context, clientID string, endSession bool) error {
	path := fmt.Sprintf("/v1/clients/%s?session=%t", pathSegment(clientID), endSession)
	return c.change(ctx, http.MethodDelete, path, nil)
}
