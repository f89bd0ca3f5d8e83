package statuscmd

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/test/kit"
)

// hesitantNode starts an admin listener that says yes from the second question on. Its first answer
// is a no with these kinds of obstacles, or without any a failure.
func hesitantNode(t *testing.T, ready bool, kinds []string) (url string) {
	var no inspect.Spare
	for _, kind := range kinds {
		no.Obstacles = append(no.Obstacles, inspect.Obstacle{Kind: kind})
	}

	var asked atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/spare", func(w http.ResponseWriter, _ *http.Request) {
		switch {
		case asked.Swap(true):
			_ = json.NewEncoder(w).Encode(inspect.Spare{Spare: true})
		case len(kinds) == 0:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			_ = json.NewEncoder(w).Encode(no)
		}
	})
	mux.HandleFunc("GET "+apiclient.ReadyPath, func(w http.ResponseWriter, _ *http.Request) {
		if !ready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})

	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func TestARestartWaitsOnlyIfThatHelps(t *testing.T) {
	t.Setenv("FOXMQ_ADMIN_TOKEN", "the-token-of-this-test")
	for name, c := range map[string]struct {
		obstacles       string
		unready, futile bool
	}{
		"another member is down":        {obstacles: "quorum"},
		"the node is behind, but votes": {obstacles: "quorum", unready: true},
		"others are behind, but vote":   {obstacles: "quorum catching_up"},
		"others fetch its history":      {obstacles: "backlog fetching"},
		"it hands its data over":        {obstacles: "catching_up", unready: true},
		"the quorum is lost":            {obstacles: "quorum catching_up", unready: true, futile: true},
		"it has a backlog":              {obstacles: "backlog", futile: true},
		"one question fails":            {},
		"it cannot answer":              {unready: true, futile: true},
	} {
		waitsForYes := func(t *testing.T, flags ...string) bool {
			node := hesitantNode(t, !c.unready, strings.Fields(c.obstacles))
			patience := kit.Patience.String()

			cmd := NewHealth()
			cmd.SetArgs(append(flags, "--spare", "--admin-addr", node, "--wait", patience, "--timeout", patience))
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)

			err := cmd.Execute()
			t.Log(flags, err)
			return err == nil
		}

		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := waitsForYes(t, "--before-restart"); got == c.futile {
				t.Errorf("a restart waits: %t", got)
			}
			if c.futile && !waitsForYes(t) {
				t.Error("without --before-restart the disk may be lost, and yet the command does not wait")
			}
		})
	}
}
