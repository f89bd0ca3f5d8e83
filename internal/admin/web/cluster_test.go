package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestPagesShowWhatAMemberStillFetches(t *testing.T) {
	h := New(&fakeAPI{serve: func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/problems" || r.URL.Path == "/v1/history" {
			fmt.Fprint(w, `{}`)
			return
		}
		fmt.Fprint(w, `{"members": [{"node": 3, "connected": true}],
			"data": [{"node": 3, "ready": true, "history": {"fetching": 900, "awaited": 70}}]}`)
	}}, &Sessions{})

	cookie, _ := logIn(h, "token", "/")
	for _, path := range []string{"/", "/members", "/nodes"} {
		page := send(h, cookie, http.MethodGet, path).Body.String()
		if !strings.Contains(page, "fetches 70 indexes that sessions or bridges wait for, of up to 900") {
			t.Errorf("%s says:\n%s", path, page)
		}
	}
}
