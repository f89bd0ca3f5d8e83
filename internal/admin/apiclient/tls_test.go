package apiclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestPlainClientHasNoProxy(t *testing.T) {
	if plainClient.Transport.(*http.Transport).Proxy != nil {
		t.Error("the client has a proxy")
	}
}

func TestTokenIsNotSentInClearTextUnnoticed(t *testing.T) {
	var tokens atomic.Int32
	count := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			tokens.Add(1)
		}
		_, _ = w.Write([]byte("{}"))
	})
	plain, secure := httptest.NewServer(count), httptest.NewTLSServer(count)
	defer plain.Close()
	defer secure.Close()

	var sent strings.Builder // to the listener with TLS
	usual := plainClient
	defer func() { plainClient = usual }()
	plainClient = &http.Client{
		Transport: &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr != "secure.example:9883" {
				return new(net.Dialer).DialContext(ctx, network, plain.Listener.Addr().String())
			}
			conn, err := new(net.Dialer).DialContext(ctx, network, secure.Listener.Addr().String())
			return overheard{conn, &sent}, err
		}},
	}

	const token = "0123456789abcdef"
	for _, test := range []struct {
		addr, token string
		warnings    int
	}{{"plain.example", token, 1}, {"plain.example", "", 0}, {"localhost", token, 0}, {"[::1]", token, 0}} {
		said := ""
		c := Access{Token: test.token, Warn: func(text string) { said += text }}.Client(test.addr)
		c.Timeout = time.Minute
		if _, err := c.Level(t.Context()); err != nil || strings.Count(said, "in clear text") != test.warnings {
			t.Errorf("%+v: got the warnings %q and the error %v", test, said, err)
		}
	}
	if tokens.Load() != 3 {
		t.Errorf("%d of 3 tokens have arrived", tokens.Load())
	}

	c := &Client{Access: Access{Token: token}, Addr: "secure.example", Timeout: time.Minute}
	if _, err := c.Level(t.Context()); !errors.Is(err, errNeedsTLS) {
		t.Errorf("got the error %v", err)
	}
	if sent.Len() == 0 || strings.Contains(sent.String(), token) {
		t.Errorf("an eavesdropper reads %q", sent.String())
	}
}

// overheard is a connection that keeps what is written to it.
type overheard struct {
	net.Conn
	sent *strings.Builder
}

func (c overheard) Write(b []byte) (int, error) {
	c.sent.Write(b)
	return c.Conn.Write(b)
}
