package apiclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/foxmq/foxmq/internal/util/hint"
)

// plainClient is an HTTP client that ignores HTTP_PROXY, because a proxy could read the token.
var plainClient = NewHTTPClient(nil)

// unverifiedClient does not check certificates. It is used only on loopback, where a node's
// certificate may not match because it has the names that other machines use. Nobody can intercept
// loopback, so this is as safe as the default of plain HTTP.
var unverifiedClient = NewHTTPClient(&tls.Config{InsecureSkipVerify: true})

// NewHTTPClient returns an HTTP client that uses no proxy, for Access.Secure.
func NewHTTPClient(config *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: RequestsAtATime, TLSClientConfig: config}}
}

var (
	errNeedsTLS = hint.With(errors.New("the admin listener speaks TLS, and was asked in plain HTTP"),
		"give --admin-ca-file FILE or FOXMQ_ADMIN_CA_FILE, or write https://HOST:PORT if the system trusts its certificate")
	errNoTLS = hint.With(errors.New("the admin listener speaks no TLS"),
		"start the node with --admin-tls, or write its address as http://HOST:PORT")
)

// route returns the base URL of the listener, and the HTTP client to use.
func (c *Client) route() (string, *http.Client) {
	base := BaseURL(c.Addr)
	secured := strings.Replace(base, "http://", "https://", 1)
	switch {
	case c.localTLS.Load():
		return secured, unverifiedClient
	case c.Secure != nil && !strings.Contains(c.Addr, "://"):
		return secured, c.Secure
	}
	return base, cmp.Or(c.Secure, plainClient)
}

// do sends a request, with the token if there is one, and returns the answer whatever its
// status is.
func (c *Client) do(ctx context.Context, method, path string, body []byte, token string) (*http.Response, error) {
	base, client := c.route()
	req, err := http.NewRequestWithContext(ctx, method, base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		if err := c.warnOfClearText(ctx, req.URL); err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}

	resp, err := client.Do(req)
	if err != nil {
		return nil, explainTLS(err)
	}
	if req.URL.Scheme != "http" || !wantsTLS(resp) {
		return resp, nil
	}

	_ = resp.Body.Close()
	if !c.Local || !isLoopback(req.URL) || strings.Contains(c.Addr, "://") {
		return nil, errNeedsTLS
	}
	c.localTLS.Store(true)
	return c.do(ctx, method, path, body, token)
}

// warnOfClearText prints a warning, once, before the token leaves this machine in plain HTTP. It
// first sends a request without the token. If the listener requires TLS, that request fails, so a
// user who forgot to select TLS does not leak the token to the network.
func (c *Client) warnOfClearText(ctx context.Context, to *url.URL) error {
	if to.Scheme != "http" || isLoopback(to) || c.warned.Load() {
		return nil
	}

	resp, err := c.do(ctx, http.MethodGet, livePath, nil, "")
	if err != nil {
		return err
	}

	alreadyWarned := c.warned.Swap(true)
	if !alreadyWarned && c.Warn != nil {
		c.Warn("the token goes to " + to.Host + " in clear text; start that node with --admin-tls")
	}
	return resp.Body.Close()
}

func isLoopback(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return err == nil && ip.IsLoopback() || strings.EqualFold(u.Hostname(), "localhost")
}

// wantsTLS reports whether resp is the error with which Go's and nginx's TLS listeners answer plain
// HTTP. The body stays readable.
func wantsTLS(resp *http.Response) bool {
	if resp.StatusCode != http.StatusBadRequest || resp.Header.Get("Content-Type") == "application/json" {
		return false
	}

	// Ignore the error: the server may reset the connection after the text.
	start, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	_ = resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(start))
	return bytes.Contains(start, []byte("HTTPS"))
}

// explainTLS adds a hint to a TLS error, and returns other errors unchanged.
func explainTLS(err error) error {
	if errors.Is(err, http.ErrSchemeMismatch) {
		return errNoTLS
	}
	invalid, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return err
	}

	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return hint.With(invalid,
			"use a host name that is in the certificate; --server-name adds one to a node's own certificate")
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return hint.With(invalid,
			"--admin-ca-file takes the certificates to trust; a node writes its own to key_N.crt, beside its key")
	}
	return hint.With(invalid, "renew the node's certificate, or correct this machine's clock")
}
