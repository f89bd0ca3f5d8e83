package admin

import (
	"context"
	"errors"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// ErrPublic means that other machines could reach the address, and no token is set.
var ErrPublic = errors.New("address is not loopback and no token is set")

// Stats holds the server's counters since it was started.
type Stats struct {
	Denied uint64 // requests that were refused for their token or their Host header
}

// Stats returns the counters.
func (s *Server) Stats() Stats { return Stats{Denied: s.denied.Load()} }

func (s *Server) serveRequest(w http.ResponseWriter, r *http.Request) {
	ctx, done := s.withGrace(r)
	defer done()
	r = r.WithContext(context.WithValue(ctx, responseKey{}, w))

	caller, known := s.Identify(bearer(r))
	switch rt := s.routeOf(r); {
	case s.cfg.Open && !known && !s.isOwnHost(r.Host):
		refuse(w,
			s.deny(w, r, refusal(http.StatusMisdirectedRequest, "WRONG_HOST",
				"the Host header does not name this node: use its IP address in the URL")), true)
	case fromOtherSite(r) && (rt == nil || rt.role != everybody):
		refuse(w, refusal(http.StatusForbidden, "FORBIDDEN", "request comes from another site's page"), true)
	case s.pages != nil && !isAPI(r.URL.Path):
		s.pages.ServeHTTP(w, r)
	case rt == nil && !known && !s.cfg.Open:
		refuse(w, s.demandToken(w, r), true)
	default:
		s.As(caller).ServeHTTP(w, r)
	}
}

// isAPI reports whether a path is the API's and not a page's.
func isAPI(path string) bool {
	return slices.Contains([]string{"/healthz", "/readyz", "/status", "/metrics", "/v1"}, path) ||
		strings.HasPrefix(path, "/v1/")
}

// bearer returns the token of a request [RFC 6750, section 2.1], or "".
func bearer(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return token
	}
	return ""
}

// authorize returns an error if the caller may not use a route.
func (s *Server) authorize(w http.ResponseWriter, r *http.Request, rt *route) error {
	switch c := callerOf(r.Context()); {
	case rt.role == everybody, c.Role == tokens.Administrator, c.Role == rt.role, c.Role != "" && rt.role == anyRole:
		return nil
	case c.Role != "":
		return s.deny(w, r, refusal(http.StatusForbidden, "FORBIDDEN", "the token %s has the role %s; this needs %s",
			c.Name, c.Role, rt.role))
	case !s.cfg.Open || !rt.firstRelease:
		return s.demandToken(w, r)
	}
	// Requiring JSON stops cross-site requests: an HTML form cannot send JSON, and a script needs
	// CORS permission, which is never given.
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); rt.changes() && kind != jsonMedia {
		return refusal(http.StatusUnsupportedMediaType, "BAD_REQUEST", "the Content-Type is not application/json")
	}
	return nil
}

func (s *Server) demandToken(w http.ResponseWriter, r *http.Request) error {
	w.Header().Set("WWW-Authenticate", "Bearer")
	return s.deny(w, r, &Error{
		Status: http.StatusUnauthorized, Code: "UNAUTHORIZED", TokenFile: s.cfg.TokenFile,
		Message: "the request does not bear the token of the admin listener",
	})
}

var sameOrigin = http.NewCrossOriginProtection()

// fromOtherSite reports whether a browser sends the request on behalf of a page of another website.
// Following a link does not count.
func fromOtherSite(r *http.Request) bool {
	if r.Header.Get("Sec-Fetch-Dest") != "document" {
		// Present the request as a POST, since Check allows any GET.
		r = &http.Request{Method: http.MethodPost, Host: r.Host, URL: r.URL, Header: r.Header}
	}
	return sameOrigin.Check(r) != nil
}

// isOwnHost reports whether the Host header is an IP address, localhost or the configured name.
// Refusing other names stops websites whose own name resolves to this host (DNS rebinding).
func (s *Server) isOwnHost(header string) bool {
	host := hostOf(header)
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	return strings.EqualFold(host, "localhost") || strings.EqualFold(host, hostOf(s.cfg.Addr))
}

// hostOf removes the port from an address, if there is one.
func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

// deny counts and logs a refused request, and marks its connection to be closed. It returns the
// error that it was given.
func (s *Server) deny(w http.ResponseWriter, r *http.Request, why error) error {
	w.Header().Set("Connection", "close")
	if s.cfg.TokenFile != "" && r.Header.Get("Authorization") == "" && describe(why).Status == http.StatusUnauthorized {
		return why // not counted: foxmq commands first ask without a token, to learn the path of the token file
	}
	count := s.denied.Add(1)
	s.denialLog.Do(func() {
		s.cfg.Logger.Warn("admin request denied",
			zap.String("remote_addr", r.RemoteAddr), zap.String("reason", why.Error()),
			zap.Uint64("denied_so_far", count))
	})
	return why
}
