package sources

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.uber.org/zap"
	"golang.org/x/net/http/httpguts"
)

type httpTable struct {
	Common
	Remote
	Method        string              `toml:"method"`  // "post" (the default) or "get"
	Body          map[string]template `toml:"body"`    // a JSON object or a form, or the query of "get"
	Headers       map[string]string   `toml:"headers"` // sent unchanged, without placeholders
	SecretHeaders map[string]Secret   `toml:"secret-headers"`
}

// httpSource asks an HTTP service about each login, as EMQX's HTTP authenticator does.
type httpSource struct {
	*client
	at          *url.URL
	method      string
	body        map[string]template
	header      http.Header
	form        bool // the body is a form, not JSON
	certified   bool // the service is also asked about clients that log in with a certificate
	nameIsToken bool // the user name is sent as a credential; see Grant.NameIsToken
	byClientID  bool // the client id is sent
	log         *zap.Logger
}

var secretHeaders = []string{"Authorization", "Proxy-Authorization", "Cookie", "X-Api-Key"}

// secretField matches the names of fields in which a service expects a credential.
var secretField = regexp.MustCompile(`(?i)(token|password|secret|jwt|api.?key)$`)

func newHTTP(t *table, c *httpTable) (_ Source, err error) {
	h := &httpSource{log: t.log, body: c.Body, header: http.Header{"Accept": {jsonType}}}
	h.client, h.at, err = t.newClient(&c.Remote)
	if err != nil {
		return nil, err
	}
	h.method = cmp.Or(strings.ToUpper(c.Method), http.MethodPost)
	if h.method != http.MethodPost && h.method != http.MethodGet {
		return nil, t.fail("method", `want "post" or "get"`)
	}
	if h.body == nil {
		h.body = map[string]template{"clientid": "${clientid}", "username": "${username}", "password": "${password}"}
	}
	for _, name := range slices.Sorted(maps.Keys(h.body)) {
		if err := h.body[name].check(); err != nil {
			return nil, t.fail("body."+name, "%w", err)
		}
		h.certified = h.certified || strings.Contains(string(h.body[name]), certificateName)
		h.byClientID = h.byClientID || h.body[name].hasClientID()
		h.nameIsToken = h.nameIsToken ||
			secretField.MatchString(name) && strings.Contains(string(h.body[name]), "${username}")
	}
	if err := t.readHeaders(h.header, c); err != nil {
		return nil, err
	}
	if h.method == http.MethodPost {
		h.header.Set("Content-Type", cmp.Or(h.header.Get("Content-Type"), jsonType))
		kind := mediaType(h.header.Get("Content-Type"))
		h.form = kind == formType
		if !h.form && !strings.HasSuffix(kind, "json") {
			t.log.Warn("Content-Type of a user source is neither JSON nor a form; the body is JSON",
				zap.String("host", h.at.Host))
		}
	}
	return h, nil
}

func (t *table) readHeaders(to http.Header, c *httpTable) error {
	for _, name := range slices.Sorted(maps.Keys(c.Headers)) {
		value := c.Headers[name]
		switch {
		case slices.Contains(secretHeaders, http.CanonicalHeaderKey(name)):
			return t.fail("headers."+name, `write it as secret-headers = { %s = { file = "PATH" } }`, name)
		case placeholder.MatchString(value):
			return t.fail("headers."+name, "a header must not contain placeholders; use body")
		}
		if err := checkHeader(name, value); err != nil {
			return t.fail("headers."+name, "%w", err)
		}
		to.Set(name, value)
	}

	for _, name := range slices.Sorted(maps.Keys(c.SecretHeaders)) {
		value, err := t.secret(c.SecretHeaders[name])
		if err == nil {
			err = checkHeader(name, value)
		}
		if err != nil {
			return t.fail("secret-headers."+name, "%w", err)
		}
		to.Set(name, value)
	}
	return nil
}

// checkHeader never quotes the value, which may be a secret.
func checkHeader(name, value string) error {
	switch {
	case !httpguts.ValidHeaderFieldName(name):
		return errors.New("not a valid header name; use letters, digits and -")
	case !httpguts.ValidHeaderFieldValue(value):
		return errors.New("not a valid header value; remove line breaks and control characters")
	}
	return nil
}

// Ask implements Source.
func (h *httpSource) Ask(ctx context.Context, l *Login) (*Grant, error) {
	switch {
	case l.User == "" || l.Certified && !h.certified:
		return nil, ErrUnknown
	case !utf8.Valid(l.Password):
		return nil, ErrWrong // JSON replaces invalid UTF-8, which would make different passwords equal
	}
	request, err := h.request(ctx, l)
	if err != nil {
		return nil, err
	}
	response, body, err := h.do(request)
	if err != nil {
		return nil, err
	}
	switch status := response.StatusCode; {
	case status == http.StatusOK:
		r, err := readReply(response.Header.Get("Content-Type"), body)
		if err != nil {
			return nil, fmt.Errorf("the answer is not understood: %w", err)
		}
		g, err := r.grant(l)
		if err == nil {
			g.NameIsToken = h.nameIsToken && !l.Certified
			g.ByClientID = g.ByClientID || h.byClientID
		}
		return g, err
	case status == http.StatusNoContent:
		return &Grant{NameIsToken: h.nameIsToken && !l.Certified, ByClientID: h.byClientID}, nil
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status/100 != 4:
		return nil, fmt.Errorf("the answer has status %d", status)
	}
	h.log.Info("user source's status counts as an unknown user",
		zap.Int("status", response.StatusCode), zap.String("host", h.at.Host))
	return nil, ErrUnknown
}

func (h *httpSource) request(ctx context.Context, l *Login) (*http.Request, error) {
	at, query, form, object := *h.at, h.at.Query(), url.Values{}, map[string]string{}
	for name, t := range h.body {
		object[name] = t.fill(l)
		form.Set(name, object[name])
	}
	var body []byte
	switch {
	case h.method == http.MethodGet:
		maps.Copy(query, form)
		at.RawQuery = query.Encode()
	case h.form:
		body = []byte(form.Encode())
	default:
		body, _ = json.Marshal(object) // strings cannot fail
	}
	r, err := http.NewRequestWithContext(ctx, h.method, at.String(), bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the request cannot be made") // the original error may contain the password
	}
	r.Header = h.header.Clone()
	return r, nil
}
