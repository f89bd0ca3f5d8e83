package web

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestListenersAreShownByName(t *testing.T) {
	const client = `{"clientid": "c", "connected_at": "2030-01-02T15:04:05Z", "listener": "devices"}`
	answers := map[string]string{
		"/v1/members": `{"members": [{"node": 0, "self": true}]}`,
		"/v1/nodes": `{"data": [{"listeners": [
			{"name": "devices", "addresses": ["127.0.0.1:8883", "[::1]:8883"], "max_connections": 4321}]}]}`,
		"/v1/clients":   `{"data": [` + client + `]}`,
		"/v1/clients/c": client,
	}
	h := New(&fakeAPI{serve: func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, cmp.Or(answers[r.URL.Path], "{}"))
	}}, &Sessions{})
	cookie, _ := logIn(h, "token", "/")

	for path, texts := range map[string][]string{
		"/":            {"devices", "127.0.0.1:8883", "[::1]:8883", "4,321"},
		"/clients":     {"devices"},
		"/client?id=c": {"devices"},
	} {
		page := send(h, cookie, http.MethodGet, path).Body.String()
		for _, text := range texts {
			if !strings.Contains(page, ">"+text+"<") {
				t.Errorf("%s does not show %q", path, text)
			}
		}
	}
}
