package apiclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Sessions lists a page of the persistent sessions.
func (c *Client) Sessions(ctx context.Context, q *inspect.SessionQuery) (Raw[inspect.List[inspect.Session]], error) {
	query := sessionParams(&q.SessionFilter)
	query.Set("sort", q.Sort)
	query.Set("order", q.Order)
	query.Set("page", fmt.Sprint(q.Page))
	query.Set("limit", fmt.Sprint(q.Limit))

	answer, err := c.ask(ctx, http.MethodGet, "/v1/sessions?"+query.Encode(), nil)
	return answer, hintOnOlderNode(err)
}

// RemoveSessions removes disconnected sessions. It may take several requests. With an error it
// returns what the earlier ones have removed.
func (c *Client) RemoveSessions(ctx context.Context, r admin.SessionRemoval) (sum admin.RemovedSessions, _ error) {
	query := sessionParams(&r.SessionFilter)
	query.Set("all", fmt.Sprint(r.All))
	query.Set("dry_run", fmt.Sprint(r.DryRun))

	for {
		if r.Cutoff != nil {
			query.Set("cutoff", r.Cutoff.Format(time.RFC3339Nano))
		}
		part, err := call[admin.RemovedSessions](ctx, c, http.MethodPost, "/v1/sessions/remove?"+query.Encode(), nil)
		if err != nil {
			return sum, hintOnOlderNode(err)
		}

		sum.Sessions += part.Sessions
		sum.Messages += part.Messages
		sum.Cutoff = part.Cutoff
		if !part.More {
			return sum, nil
		}
		r.Cutoff = &part.Cutoff
	}
}

func sessionParams(f *inspect.SessionFilter) url.Values {
	return url.Values{
		"username":          {f.Username},
		"anonymous":         {fmt.Sprint(f.Anonymous)},
		"prefix":            {f.Prefix},
		"offline_for":       {fmt.Sprint(f.OfflineFor)},
		"last_seen_unknown": {fmt.Sprint(f.LastSeenUnknown)},
		"min_messages":      {fmt.Sprint(f.MinMessages)},
		"min_bytes":         {fmt.Sprint(f.MinBytes)},
	}
}

func hintOnOlderNode(err error) error {
	if IsNotFound(err) {
		return hint.With(err, "that node runs an older foxmq; upgrade it first")
	}
	return err
}
