package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// adminClient sends requests to the admin listener of a node.
type adminClient struct {
	adminAccess
	addr    string
	local   bool // addr was read from the configuration of the node on this machine, and not given as a flag
	timeout time.Duration

	found    atomic.Value // the token read from the node's data directory, once the node has demanded one
	localTLS atomic.Bool  // the node on this machine turned out to require TLS
	warned   atomic.Bool  // the warning about a token in clear text was printed
}

// requestsAtATime limits how many requests a bulk command has in flight.
const requestsAtATime = 32

// maxAdminAnswer limits the size of an answer, in bytes. The longest possible answer, a full list
// of bans, fits within it.
const maxAdminAnswer = 64 << 20

// ask sends a request and returns the body of the answer. A body that is not nil is sent as JSON.
func (c *adminClient) ask(ctx context.Context, method, path string, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	answer, err := c.exchange(ctx, method, path, body)
	return answer, c.withAddr(err)
}

// call sends a request, and decodes the JSON of the answer unless into is nil.
func (c *adminClient) call(ctx context.Context, method, path string, body, into any) error {
	answer, err := c.ask(ctx, method, path, body)
	if err != nil || into == nil {
		return err
	}
	return decodeAnswer(answer, into)
}

func decodeAnswer(answer []byte, into any) error {
	if err := json.Unmarshal(answer, into); err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	return nil
}

// exchange sends a request and reads the answer. It sets no timeout, and its errors do not name
// the node.
func (c *adminClient) exchange(ctx context.Context, method, path string, body any) ([]byte, error) {
	answer, err := c.send(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	data, err := io.ReadAll(io.LimitReader(answer, maxAdminAnswer+1))
	if len(data) > maxAdminAnswer {
		return nil, hint.With(fmt.Errorf("the answer is larger than %d MiB", maxAdminAnswer>>20),
			"ask for less, or use the HTTP API directly")
	}
	return data, err
}

// stream sends a GET request and returns the body of the answer. The timeout applies only until the
// answer begins.
func (c *adminClient) stream(ctx context.Context, path string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(c.timeout, func() { cancel(fmt.Errorf("no answer within %v", c.timeout)) })
	answer, err := c.send(ctx, http.MethodGet, path, nil)
	if !late.Stop() && err != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		cancel(nil)
		return nil, c.withAddr(err)
	}
	return answer, nil
}

// withAddr adds the address of the node to an error of a request.
func (c *adminClient) withAddr(err error) error {
	if err != nil {
		err = fmt.Errorf("ask %s: %w", c.addr, err)
	}
	return err
}

// send sends a request and returns the body of the answer, which the caller closes.
func (c *adminClient) send(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	var encoded []byte
	if body != nil {
		var err error
		encoded, err = json.Marshal(body)
		if err != nil {
			return nil, err
		}
	}
	var peer string // the IP address and port that answered, even if addr is a host name
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) {
		peer = i.Conn.RemoteAddr().String()
	}})
	token := c.bearer()
	resp, err := c.do(traced, method, path, encoded, token)
	if u, ok := errors.AsType[*url.Error](err); ok { // drop the URL; the caller adds the address
		return nil, hint.With(u.Err,
			"start the node, or give the address of its admin listener: %s, unless --admin-addr says otherwise",
			admin.DefaultAddr)
	}
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 300 {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	refused := decodeError(resp)
	if resp.StatusCode != http.StatusUnauthorized {
		return nil, refused
	}
	if token != "" || refused.TokenFile == "" {
		return nil, hint.With(refused, "--admin-token-file FILE or FOXMQ_ADMIN_TOKEN gives the node's token")
	}
	token, err = tokens.Find(refused.TokenFile, peer)
	if err != nil {
		return nil, hint.With(fmt.Errorf("cannot read the node's token: %w", err),
			"run this on the node's machine as its user or root, or give a token: --admin-token-file FILE or FOXMQ_ADMIN_TOKEN")
	}
	c.found.Store(token)
	return c.send(ctx, method, path, body)
}

// bearer returns the token to send, or "".
func (c *adminClient) bearer() string {
	found, _ := c.found.Load().(string)
	return cmp.Or(c.token, found)
}

// adminURL returns the URL of an admin listener from what people type: host:port, a host alone, or
// a URL. A wildcard address such as 0.0.0.0 becomes loopback.
func adminURL(addr string) string {
	scheme, rest, found := strings.Cut(addr, "://")
	if !found {
		scheme, rest = "http", addr
	}
	rest, _, _ = strings.Cut(rest, "/")
	if scheme != "http" {
		return scheme + "://" + rest // probably a proxy, so the default admin port is not added
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		host = strings.Trim(rest, "[]")
		_, port, _ = net.SplitHostPort(admin.DefaultAddr)
	}
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return "http://" + net.JoinHostPort(host, port)
}

// decodeError returns the error that a node answered with.
func decodeError(resp *http.Response) *admin.Error {
	said := &admin.Error{Status: resp.StatusCode}

	// Without JSON, the HTTP status is the message.
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxAdminAnswer)).Decode(said)
	said.Message = cmp.Or(said.Message, said.Released, resp.Status)
	return said
}

// pathSegment escapes one segment of a URL path. It escapes dots too, because . and .. are
// special there.
func pathSegment(s string) string { return strings.ReplaceAll(url.PathEscape(s), ".", "%2E") }
