package apiclient

import (
	"context"
	"fmt"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/bridge"
)

func bridgePath(name string) string { return "/v1/bridges/" + pathSegment(name) }

// Bridges returns the state of all bridges.
func (c *Client) Bridges(ctx context.Context) (bridge.Overview, error) {
	return call[bridge.Overview](ctx, c, http.MethodGet, "/v1/bridges", nil)
}

// BridgeConfig returns the configuration of the bridges.
func (c *Client) BridgeConfig(ctx context.Context) (admin.BridgeConfig, error) {
	return call[admin.BridgeConfig](ctx, c, http.MethodGet, "/v1/bridges/config", nil)
}

// ApplyBridges replaces the configuration of the bridges.
func (c *Client) ApplyBridges(ctx context.Context, config admin.BridgeConfig) (bridge.Applied, error) {
	return call[bridge.Applied](ctx, c, http.MethodPut, "/v1/bridges/config", config)
}

// PauseBridge makes a bridge stop sending and receiving.
func (c *Client) PauseBridge(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodPut, bridgePath(name)+"/pause", nil)
}

// ResumeBridge ends a pause.
func (c *Client) ResumeBridge(ctx context.Context, name string) error {
	return c.change(ctx, http.MethodPut, bridgePath(name)+"/resume", nil)
}

// SkipBacklog skips a bridge's oldest unsent message, or all of them.
func (c *Client) SkipBacklog(ctx context.Context, name string, all bool) (bridge.Loss, error) {
	path := fmt.Sprintf("%s/skip?all=%t", bridgePath(name), all)
	return call[bridge.Loss](ctx, c, http.MethodPost, path, nil)
}

// SkipBacklogTo skips a bridge's unsent messages before a stream index.
func (c *Client) SkipBacklogTo(ctx context.Context, name string, index uint64) (bridge.Loss, error) {
	path := fmt.Sprintf("%s/skip?to=%d", bridgePath(name), index)
	return call[bridge.Loss](ctx, c, http.MethodPost, path, nil)
}

// Refused lists the messages that a bridge has set aside, or that all bridges have if name is "".
func (c *Client) Refused(ctx context.Context, name string) ([]bridge.Refusal, error) {
	path := withParam("/v1/bridges/refused?limit=1000", "name", name)
	all := []bridge.Refusal{}
	cursor := ""
	for {
		page, err := call[bridge.Refusals](ctx, c, http.MethodGet, withParam(path, "cursor", cursor), nil)
		if err != nil {
			return nil, err
		}

		all = append(all, page.Data...)
		if page.Cursor == "" {
			return all, nil
		}
		cursor = page.Cursor
	}
}

// ResendRefused resends a message that a bridge has set aside, or all of them if id is "". If a
// topic is given, a single inbound message is published there.
func (c *Client) ResendRefused(ctx context.Context, name, id, topic string) (bridge.Resent, error) {
	path := withID(bridgePath(name)+"/resend", id)
	return call[bridge.Resent](ctx, c, http.MethodPost, withParam(path, "topic", topic), nil)
}

// DeleteRefused deletes a message that a bridge has set aside, or all of them if id is "".
func (c *Client) DeleteRefused(ctx context.Context, name, id string) error {
	return c.change(ctx, http.MethodDelete, withID(bridgePath(name)+"/refused", id), nil)
}

func withID(path, id string) string {
	if id == "" {
		return path
	}
	return path + "/" + pathSegment(id)
}
