package apiclient

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/users"
)

func errOf[T any](_ T, err error) error { return err }

func TestNamesArriveUnchanged(t *testing.T) {
	ctx := t.Context()
	var c *Client
	for _, test := range []struct {
		route string // a pattern that has {name}, or that is followed by ?PARAMETER
		send  func(s string) error
	}{
		{"DELETE /v1/bans/user/{name...}", func(s string) error { return c.RemoveBan(ctx, "user", s) }},
		{"DELETE /v1/clients/{name...}", func(s string) error { return c.Disconnect(ctx, s, true) }},
		{"PUT /v1/queues/{name}", func(s string) error { return c.SetQueue(ctx, s, admin.QueueSettings{}) }},
		{"DELETE /v1/queues/{name}", func(s string) error { return c.RemoveQueue(ctx, s) }},
		{"PUT /v1/bridges/{name}/pause", func(s string) error { return c.PauseBridge(ctx, s) }},
		{"PUT /v1/bridges/{name}/resume", func(s string) error { return c.ResumeBridge(ctx, s) }},
		{"POST /v1/bridges/{name}/skip", func(s string) error { return errOf(c.SkipBacklog(ctx, s, true)) }},
		{"POST /v1/bridges/{name}/skip", func(s string) error { return errOf(c.SkipBacklogTo(ctx, s, 1)) }},
		{"POST /v1/bridges/{name}/resend", func(s string) error { return errOf(c.ResendRefused(ctx, s, "", "")) }},
		{"POST /v1/bridges/b/resend/{name}", func(s string) error { return errOf(c.ResendRefused(ctx, "b", s, "")) }},
		{"DELETE /v1/bridges/{name}/refused", func(s string) error { return c.DeleteRefused(ctx, s, "") }},
		{"DELETE /v1/bridges/b/refused/{name}", func(s string) error { return c.DeleteRefused(ctx, "b", s) }},
		{"DELETE /v1/stream/{name}", func(s string) error { return c.Erase(ctx, s) }},
		{"GET /v1/stream/{name}/copies", func(s string) error { return errOf(c.Copies(ctx, s)) }},
		{"GET /v1/timers/users/{name...}", func(s string) error { return errOf(c.CountTimers(ctx, s)) }},
		{"DELETE /v1/claims/{name...}", func(s string) error { return c.ReleaseClaim(ctx, s) }},
		{"DELETE /v1/timers/users/{name...}", func(s string) error { return errOf(c.CancelTimers(ctx, s)) }},
		{"DELETE /v1/retained/{name...}", func(s string) error { return c.DeleteRetained(ctx, s) }},
		{"GET /v1/traces/{name}", func(s string) error { return errOf(c.Trace(ctx, s)) }},
		{"DELETE /v1/traces/{name}", func(s string) error { return c.DeleteTrace(ctx, s) }},
		{"PATCH /v1/users/{name...}", func(s string) error { return errOf(c.SetPassword(ctx, s, "hash")) }},
		{"PATCH /v1/users/{name...}", func(s string) error { return errOf(c.SetPermissions(ctx, s, nil, true)) }},
		{"DELETE /v1/users/{name...}", func(s string) error { return c.RemoveUser(ctx, s) }},
		{"GET /v1/claims?prefix", func(s string) error { return errOf(c.Claims(ctx, s)) }},
		{"GET /v1/quotas?user", func(s string) error { return errOf(c.Quotas(ctx, s)) }},
		{"GET /v1/bridges/refused?name", func(s string) error { return errOf(c.Refused(ctx, s)) }},
		{"POST /v1/bridges/b/resend/1?topic", func(s string) error { return errOf(c.ResendRefused(ctx, "b", "1", s)) }},
		{"GET /v1/members/1/changed?after", func(s string) error { return errOf(c.ChangedBy(ctx, 1, s, 5)) }},
		{"GET /v1/retained?filter", func(s string) error { return c.RetainedTopics(ctx, s, nil) }},
		{"GET /v1/may?topic", func(s string) error { return errOf(c.May(ctx, &users.Question{Topic: s})) }},
	} {
		pattern, param, _ := strings.Cut(test.route, "?")
		var got atomic.Value
		mux := http.NewServeMux()
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			got.Store(cmp.Or(r.PathValue("name"), r.URL.Query().Get(param)))
			fmt.Fprint(w, "{}")
		})
		c = serve(t, mux.ServeHTTP)

		for _, name := range []string{"plain", ".", "..", "/a//../b/", "a?b=c&d;e#f", "100%2F", "a b+c", "ü\n"} {
			if err := test.send(name); err != nil || got.Load() != name {
				t.Errorf("%s: %q arrived as %q: %v", test.route, name, got.Load(), err)
			}
		}
	}
}

func TestListsFollowTheirPages(t *testing.T) {
	pages := map[string]string{
		"/v1/users":            `{"users": [{"name": "a&"}], "more": true}`,
		"/v1/users?after=a%26": `{"users": [{"name": "b"}]}`,

		"/v1/bridges/refused?limit=1000":             `{"data": [{}], "cursor": "a&"}`,
		"/v1/bridges/refused?limit=1000&cursor=a%26": `{"data": [{}]}`,

		"/v1/retained?filter=%23&limit=1000&payload_limit=0": `{"data": [{"topic": "a"}], "meta": {"cursor": "a&"}}`,

		"/v1/retained?cursor=a%26&filter=%23&limit=1000&payload_limit=0": `{"data": [{"topic": "b"}]}`,
	}
	c := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, pages[r.RequestURI]) })

	if all, err := c.Users(t.Context()); len(all) != 2 || err != nil {
		t.Errorf("users: %v, %v", all, err)
	}
	if all, err := c.Refused(t.Context(), ""); len(all) != 2 || err != nil {
		t.Errorf("refused messages: %v, %v", all, err)
	}

	topics := ""
	err := c.RetainedTopics(t.Context(), "#", func(topic string) { topics += topic })
	if topics != "ab" || err != nil {
		t.Errorf("retained topics: %q, %v", topics, err)
	}
}

func TestUsersEndAtAnEmptyPage(t *testing.T) {
	all, err := answering(t, http.StatusOK, `{"more":true}`).Users(t.Context())
	if len(all) > 0 || err != nil {
		t.Errorf("got %v, %v", all, err)
	}
}
