package apiclient

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// RetainedTopics calls visit for each topic that matches the filter and has a retained message. It
// keeps only one page in memory, so it can fail after some calls.
func (c *Client) RetainedTopics(ctx context.Context, filter string, visit func(topic string)) error {
	return c.retainedTopics(ctx, url.Values{"filter": {filter}}, visit)
}

// UnsafeRetainedTopics is like RetainedTopics, for messages with a control character or non-character.
func (c *Client) UnsafeRetainedTopics(ctx context.Context, filter string, visit func(topic string)) error {
	return c.retainedTopics(ctx, url.Values{"filter": {filter}, "unsafe_text": {"true"}}, visit)
}

func (c *Client) retainedTopics(ctx context.Context, query url.Values, visit func(topic string)) error {
	return c.eachRetained(ctx, query, func(m AgedRetained) { visit(m.Topic) })
}

// AgedRetained is a retained message with its age.
type AgedRetained struct {
	admin.RetainedVersion
	Age int64 `json:"age"` // seconds
}

// RetainedOlderThan returns the retained messages that match the filter, and have at least the age.
func (c *Client) RetainedOlderThan(ctx context.Context, filter string, age time.Duration) ([]AgedRetained, error) {
	var found []AgedRetained
	query := url.Values{"filter": {filter}, "older_than": {fmt.Sprint(int64(math.Ceil(age.Seconds())))}}
	err := c.eachRetained(ctx, query, func(m AgedRetained) { found = append(found, m) })

	// Released nodes refuse a parameter that they do not know, and say so only in the error's text.
	if err != nil && strings.Contains(err.Error(), `unknown parameter "older_than"`) {
		err = hint.With(errors.New("the node cannot delete by filter or age; nothing was deleted"),
			"that node runs an older foxmq; upgrade it first")
		return nil, c.WithAddr(err)
	}
	return found, err
}

func (c *Client) eachRetained(ctx context.Context, query url.Values, visit func(AgedRetained)) error {
	query.Set("limit", "1000")
	query.Set("payload_limit", "0")
	for {
		page, err := call[inspect.Scroll[AgedRetained]](ctx, c, http.MethodGet, "/v1/retained?"+query.Encode(), nil)
		if err != nil {
			return err
		}

		for _, m := range page.Data {
			visit(m)
		}
		if page.Meta.Cursor == "" {
			return nil
		}
		query.Set("cursor", page.Meta.Cursor)
	}
}

// DeleteRetained deletes a topic's retained message.
func (c *Client) DeleteRetained(ctx context.Context, topic string) error {
	return c.change(ctx, http.MethodDelete, "/v1/retained/"+pathSegment(topic), nil)
}

// DeleteRetainedVersions deletes those retained messages that still have the given versions.
func (c *Client) DeleteRetainedVersions(
	ctx context.Context, list []admin.RetainedVersion,
) (admin.DeletedRetained, error) {
	return call[admin.DeletedRetained](ctx, c, http.MethodPost, "/v1/retained/delete", list)
}
