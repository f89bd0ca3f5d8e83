package main

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// proxied is a transport as the environment sets it up, with a proxy that would read the token.
type proxied struct{ t *testing.T }

func (p proxied) RoundTrip(r *http.Request) (*http.Response, error) {
	p.t.Errorf("%s with %q would go through a proxy", r.URL, r.Header.Get("Authorization"))
	return nil, errors.New("a proxy")
}

func TestNodesAreAskedWithoutAProxy(t *testing.T) {
	usual := http.DefaultTransport
	http.DefaultTransport = proxied{t}
	defer func() { http.DefaultTransport = usual }()
	if plainClient.Transport.(*http.Transport).Proxy != nil {
		t.Error("the client has a proxy")
	}
	asked := 0
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked++
		_, _ = io.WriteString(w, "{}")
	}))
	defer node.Close()
	t.Setenv("FOXMQ_ADMIN_ADDR", node.Listener.Addr().String())
	t.Setenv("FOXMQ_ADMIN_TOKEN", "0123456789abcdef")
	t.Chdir(t.TempDir())
	commands := []string{"status", "health", "ban list", "ban add client eve", "level", "found", "backup b"}
	for _, command := range commands {
		run(t.Context(), strings.Fields(command), stdio{nil, io.Discard, io.Discard})
	}
	if asked != len(commands) {
		t.Errorf("%d commands have asked %d times", len(commands), asked)
	}
}

func TestAdminListenersAreFoundAsPeopleNameThem(t *testing.T) {
	for typed, want := range map[string]string{
		"192.0.2.1:9000":               "http://192.0.2.1:9000",
		"192.0.2.1":                    "http://192.0.2.1:9883",
		"node1":                        "http://node1:9883",
		"::1":                          "http://[::1]:9883",
		"[2001:db8::1]":                "http://[2001:db8::1]:9883",
		":9000":                        "http://127.0.0.1:9000",
		"0.0.0.0:9000":                 "http://127.0.0.1:9000",
		"[::]:9000":                    "http://[::1]:9000",
		"http://node1:9883/status":     "http://node1:9883",
		"http://192.0.2.1":             "http://192.0.2.1:9883",
		"https://proxy.example/readyz": "https://proxy.example",
		"https://proxy.example:8443/":  "https://proxy.example:8443",
	} {
		if got := adminURL(typed); got != want {
			t.Errorf("%s: got %s, want %s", typed, got, want)
		}
	}
}
