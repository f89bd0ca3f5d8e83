// Package webhook is the connector that posts messages and client events to an HTTP server.
package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Settings are the keys of [bridge.webhook] in bridges.toml.
type Settings struct {
	connector.Network
	URL           string                       `toml:"url"`
	Secret        *connector.Secret            `toml:"secret"` // the HMAC key that signs the requests
	Headers       map[string]string            `toml:"headers"`
	SecretHeaders map[string]*connector.Secret `toml:"secret-headers"`
	Batch         bool                         `toml:"batch"` // post many records per request, as a JSON array

	// The most concurrent requests; each is for a different Record.Key.
	MaxRequests int `toml:"max-requests"`
}

// credentials are headers whose values must not be in the settings, which all nodes store.
var credentials = []string{"Authorization", "Proxy-Authorization", "Cookie", "X-Api-Key"}

// Check implements connector.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	u, err := url.Parse(s.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return connector.Traits{}, errors.New("url: want an address such as https://example.org/path")
	}
	traits := connector.Traits{Servers: []string{s.URL}, Encrypted: s.encrypts(), EndsLoops: true, Events: true}
	return traits, cmp.Or(
		connector.Want(u.User == nil, "url: must not contain a user or password; use secret-headers"),
		connector.Want(len(b.In) == 0, "in: a webhook only sends"),
		connector.Want(s.MaxRequests >= 0 && s.MaxRequests <= 256, "max-requests: want 1 to 256"),
		s.CheckTLS(traits.Encrypted),
		s.Secret.Check("secret"),
		s.checkHeaders(),
	)
}

func (s *Settings) checkHeaders() error {
	for _, name := range slices.Sorted(maps.Keys(s.Headers)) {
		switch {
		case !httpguts.ValidHeaderFieldName(name):
			return fmt.Errorf("headers: %q is not a valid header name; use letters, digits and -", name)
		case !httpguts.ValidHeaderFieldValue(s.Headers[name]):
			return fmt.Errorf("headers: %s: not a valid header value; remove line breaks and control characters", name)
		case slices.Contains(credentials, http.CanonicalHeaderKey(name)):
			return fmt.Errorf(`headers: %s is a secret; write secret-headers = { %[1]s = { file = "NAME" } }`, name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(s.SecretHeaders)) {
		if !httpguts.ValidHeaderFieldName(name) {
			return fmt.Errorf("secret-headers: %q is not a valid header name; use letters, digits and -", name)
		}
		if err := s.SecretHeaders[name].Check("secret-headers." + name); err != nil {
			return err
		}
	}
	return nil
}

// Load is the connector.Loader for webhooks.
func (s *Settings) Load(b connector.Bridge) (connector.Dial, error) {
	encryption, secret, err := s.LoadSecrets(b.Dir, s.encrypts(), s.Secret, "secret")
	if err != nil {
		return nil, err
	}
	header := http.Header{"Content-Type": {"application/json"}, "User-Agent": {"FoxMQ"}}
	for name, value := range s.Headers {
		header.Set(name, value)
	}
	for _, name := range slices.Sorted(maps.Keys(s.SecretHeaders)) {
		value, err := s.SecretHeaders[name].Read(b.Dir, "secret-headers."+name)
		if err != nil {
			return nil, err
		}
		header.Set(name, value)
	}
	return func(_ context.Context, lease connector.Lease) (connector.Conn, error) {
		return &conn{settings: s, bridge: b, secret: []byte(secret), header: header, client: &http.Client{
			Timeout: s.AnswerTimeout(),
			// Following a redirect could turn the POST into a GET, whose success would lose the
			// message. It would also take the secret headers to a server that allowed-servers may
			// not list.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
			Transport: &http.Transport{
				DialContext: s.Dialer(lease, nil), TLSClientConfig: encryption, TLSHandshakeTimeout: s.AnswerTimeout(),
				MaxIdleConnsPerHost: s.maxRequests(), IdleConnTimeout: 30 * time.Second,
				MaxResponseHeaderBytes: maxAnswerBytes, DisableCompression: true,
			},
		}}, nil
	}, nil
}

func (s *Settings) encrypts() bool { return strings.HasPrefix(strings.ToLower(s.URL), "https:") }

func (s *Settings) maxRequests() int { return cmp.Or(s.MaxRequests, 16) }
