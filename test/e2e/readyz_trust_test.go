package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestReadyzAnswersAboutAHostButListsNone(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 2)
	expect := func(query string, restricted bool) {
		t.Helper()
		url := "http://" + c.Nodes[1].Admin + "/readyz" + query
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		kit.Must(t, err)
		resp, err := http.DefaultClient.Do(request)
		kit.Must(t, err)
		defer resp.Body.Close()

		got := resp.Header.Get(admin.RestrictedHostHeader) != ""
		if got != restricted || strings.Contains(fmt.Sprint(resp.Header), "127.0.0.1") {
			t.Errorf("%s: got the headers %v; want restricted: %v", url, resp.Header, restricted)
		}
	}
	expect("?host=127.0.0.1", false)

	c.AgreeOnTrust("administrators = []" + c.TrustNodes() + sleeperScope + "nodes = ['*']")
	expect("?host=127.0.0.1", true)
	expect("?host=other", false)
	expect("", false)

	c.AgreeOnTrust("administrators = ['node-1']" + c.TrustNodes() + sleeperScope)
	expect("?host=127.0.0.1", false)
}
