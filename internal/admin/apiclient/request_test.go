package apiclient

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/test/kit"
)

// serve returns a client of a listener that runs the handler.
func serve(t *testing.T, handler http.HandlerFunc) *Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return &Client{Addr: server.URL, Timeout: time.Minute}
}

// answering returns a client of a listener that always gives the same answer.
func answering(t *testing.T, code int, body string) *Client {
	return serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		fmt.Fprint(w, body)
	})
}

func TestOversizedAnswerIsAnError(t *testing.T) {
	answer, err := answering(t, http.StatusOK, strings.Repeat(" ", maxAnswer+1)).Bans(t.Context())
	if err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got %d bytes and the error %v", len(answer), err)
	}
}

func TestListedNodesThatAreDownLeadToTheOthers(t *testing.T) {
	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	nodes := []*Client{serve(t, hangUp), serve(t, hangUp)}
	for _, node := range nodes {
		node.ListedIn = "FOXMQ_ADMIN"
	}

	if _, err := FirstReady(t.Context(), nodes); !strings.Contains(hint.Of(err), "put FOXMQ_ADMIN=") {
		t.Errorf("%v has the hint %q", err, hint.Of(err))
	}
}

func TestAFieldThatAnOlderNodeLacksIsRecognized(t *testing.T) {
	older := answering(t, http.StatusBadRequest, `{"error": "json: unknown field \"at_limit\""}`)
	err := older.SetQueue(t.Context(), "jobs", admin.QueueSettings{AtLimit: "refuse"})

	if !IsUnknownField(err, "at_limit") || !IsUnknownField(err, "") || !strings.Contains(hint.Of(err), "older") {
		t.Errorf("%v, with the hint %q, is not recognized", err, hint.Of(err))
	}
	if IsUnknownField(err, "limit") || IsUnknownField(nil, "") {
		t.Error("another field, or no error at all, is recognized")
	}
}

func TestRawKeepsUnknownKeys(t *testing.T) {
	const sent = `{"queues": [{"name": "jobs", "future": 1}]}`
	raw, err := answering(t, http.StatusOK, sent).Queues(t.Context())
	kit.Must(t, err)

	list, err := raw.Decode()
	if err != nil || string(raw) != sent || len(list.Queues) != 1 {
		t.Errorf("got %s, decoded as %+v, %v", raw, list, err)
	}
}

func TestRefusalNamesNodeAndCause(t *testing.T) {
	for body, want := range map[string]string{
		`{"message": "no such ban"}`:    "no such ban",
		`{"error": "as 0.1.0 says it"}`: "as 0.1.0 says it",
		"<html>":                        "404 Not Found",
	} {
		c := answering(t, http.StatusNotFound, body)
		err := c.RemoveBan(t.Context(), "user", "eve")
		if _, ok := errors.AsType[*admin.Error](err); !ok || err.Error() != "ask "+c.Addr+": "+want {
			t.Errorf("%s: got %v", body, err)
		}
	}
}

func TestTokenOfALocalNodeIsFound(t *testing.T) {
	dir := t.TempDir()
	token := tokens.New()
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"token_file": %q}`, filepath.Join(dir, tokens.OwnFile))
		}
	})
	kit.Must(t, tokens.Save(dir, token, strings.TrimPrefix(c.Addr, "http://")))

	if got, err := c.AcceptedToken(t.Context()); got != token || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestFirstReadySkipsNodesThatHangOrWait(t *testing.T) {
	hanging := serve(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	broken := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	waiting := answering(t, http.StatusServiceUnavailable, "no quorum")
	ready := answering(t, http.StatusOK, "ready")

	for want, nodes := range map[*Client][]*Client{
		ready: {hanging, waiting, ready}, waiting: {broken, waiting}, nil: {broken, broken},
	} {
		if got, err := FirstReady(t.Context(), nodes); got != want || (err != nil) != (want == nil) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
}

func TestFirstReadySkipsAnAdministratorThatMostOthersDeny(t *testing.T) {
	denying := func() *Client {
		return serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("host") == "localhost" {
				w.Header().Set(admin.RestrictedHostHeader, "true")
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		})
	}
	claimant := answering(t, http.StatusOK, "ready")
	claimant.Addr = strings.Replace(claimant.Addr, "127.0.0.1", "localhost", 1)

	nodes := []*Client{claimant}
	for _, believed := range []bool{true, false} {
		nodes = append(nodes, denying())
		if got, err := FirstReady(t.Context(), nodes); err != nil || (got == claimant) != believed {
			t.Errorf("with %d denials: got %v, %v", len(nodes)-1, got, err)
		}
	}
}

func TestChangesAreNotSentWithoutAReadyAdministrator(t *testing.T) {
	var sent atomic.Int32
	member := func(readiness int, headers ...string) *Client {
		return serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != ReadyPath {
				sent.Add(1)
				return
			}
			for _, name := range headers {
				w.Header().Set(name, "true")
			}
			w.WriteHeader(readiness)
		})
	}
	down := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	const ready, waiting = http.StatusOK, http.StatusServiceUnavailable

	for name, nodes := range map[string][]*Client{
		"a restricted member":   {down, member(ready, admin.NotAdministratorHeader)},
		"an unverified claim":   {member(waiting), member(waiting, admin.NotAdministratorHeader)},
		"a cluster of no rules": {down, member(waiting)},
	} {
		node, err := FirstReady(t.Context(), nodes)
		kit.Must(t, err)

		for request, needsAdministrator := range map[string]bool{
			"POST /v1/bans":                          true,
			"DELETE /v1/users/%2E%2E":                true,
			"POST /v1/sessions/remove?dry_run=false": true,
			"POST /v1/sessions/remove?dry_run=true":  false,
			"GET /v1/bridges":                        false,
			"POST /v1/trust/try":                     false,
			"DELETE /v1/retained/a%2Fb":              false,
		} {
			method, path, _ := strings.Cut(request, " ")
			err := node.change(t.Context(), method, path, nil)

			withheld := sent.Swap(0) == 0
			if want := needsAdministrator && name != "a cluster of no rules"; withheld != want || (err != nil) != want {
				t.Errorf("%s: %s: withheld: %t, error: %v", name, request, withheld, err)
			}
		}
	}
}

func TestChangeWaitsForTheLevelOfANewCluster(t *testing.T) {
	var looks atomic.Int32
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/level":
			fmt.Fprintf(w, `{"level": %d, "speaks": 2}`, looks.Add(1))
		case looks.Load() < 2:
			http.Error(w, `{"code": "LEVEL_TOO_LOW"}`, http.StatusConflict)
		default:
			fmt.Fprint(w, "{}")
		}
	})
	kit.Must(t, errOf(c.Invite(t.Context(), 0)))
}

func TestUnknownRouteMeansAnOlderNode(t *testing.T) {
	c := answering(t, http.StatusNotFound, `{"message": "there is no such route: /v1/openapi.json lists them"}`)
	if err := c.ForgetUser(t.Context(), "ann"); !IsNotFound(err) || !strings.Contains(hint.Of(err), "older foxmq") {
		t.Errorf("got %v", err)
	}
}

func TestChangeDoesNotWaitForAnOldMember(t *testing.T) {
	var looks atomic.Int32
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/level":
			looks.Add(1)
			fmt.Fprint(w, `{"level": 1, "speaks": 2}`)
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `{"members": [{"speaks": 2}, {"speaks": 1}]}`)
		default:
			http.Error(w, `{"code": "LEVEL_TOO_LOW"}`, http.StatusConflict)
		}
	})
	if err := errOf(c.Invite(t.Context(), 0)); !isLevelTooLow(err) || looks.Load() != 1 {
		t.Errorf("got %v after %d looks", err, looks.Load())
	}
}

func TestUsersMustFitTheMemory(t *testing.T) {
	const many = 500_000
	for limits, fits := range map[string]bool{
		`{}`:                           true, // an older node
		`{"memory_bound": 1000000000}`: true,
		`{"memory_bound": 1000000000, "counted_bytes": 990000000}`: false,
	} {
		c := answering(t, http.StatusOK, limits)
		kit.Must(t, c.CheckRoomForUsers(t.Context(), 10, 1000))
		if err := c.CheckRoomForUsers(t.Context(), many, 100*many); (err == nil) != fits {
			t.Errorf("%s: got %v", limits, err)
		}
	}
}
