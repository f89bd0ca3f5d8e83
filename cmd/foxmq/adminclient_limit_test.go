package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAnOversizedAnswerIsAnError(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, maxAdminAnswer+1))
	}))
	defer server.Close()
	answer, err := (&adminClient{addr: server.URL, timeout: time.Minute}).ask(t.Context(), http.MethodGet, "/", nil)
	if err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got %d bytes and the error %v", len(answer), err)
	}
}
