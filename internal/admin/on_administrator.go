package admin

import (
	"net/http"
	"net/url"
	"slices"
)

// NotAdministratorHeader is set in the answer to /readyz if trust.toml keeps the node from taking
// operators' commands, so that a command can choose another one without sending a token.
const NotAdministratorHeader = "Foxmq-Not-Administrator"

// RestrictedHostHeader is set in the answer to /readyz?host=HOST if that host has a member but no
// administrator. A captured member would not say so of itself. No host is listed, since anybody may ask.
const RestrictedHostHeader = "Foxmq-Restricted-Host"

// servedByAnyMember lists the changes that need a member, but no administrator of trust.toml. A new
// route needs one until it is listed here.
var servedByAnyMember = []string{
	// These are the member's own votes.
	"PUT /v1/members/approval", "DELETE /v1/members/approval", "POST /v1/level", "POST /v1/found",

	// It moves only its own clients.
	"POST /v1/rebalance", "DELETE /v1/rebalance",

	// These may only read. A removal that is no dry run checks for itself.
	"POST /v1/trust/try", "POST /v1/trust/draft", "POST /v1/sessions/remove",
}

func (rt *route) needsAdministrator() bool {
	return rt.changes() && rt.needsMember() && !slices.Contains(servedByAnyMember, rt.pattern)
}

// NeedsAdministrator reports whether only an administrator serves a request. The target is its path
// and query. This lets a command decide before it sends anything.
func NeedsAdministrator(method, target string) bool {
	address, err := url.Parse(target)
	switch {
	case method == http.MethodGet:
		return false
	case err != nil:
		return true
	case address.Path == "/v1/sessions/remove":
		return address.Query().Get("dry_run") != "true"
	}

	others := http.NewServeMux()
	for _, pattern := range slices.Concat(servedByFollowers, servedByAnyMember) {
		others.Handle(pattern, http.NotFoundHandler())
	}
	_, pattern := others.Handler(&http.Request{Method: method, URL: address})
	return pattern == ""
}

// OnAdministrator reports whether the node takes operators' commands. Without rules, every member does.
func (s *Server) OnAdministrator() bool { return !s.OnFollower() && s.checkAdministrator() == nil }

// checkAdministrator returns an error if trust.toml keeps this node from taking operators' commands.
func (s *Server) checkAdministrator() error {
	if s.cfg.AskAdministrator == nil {
		return nil
	}
	return s.cfg.AskAdministrator()
}

// servedAsClient lists the routes that connect to the node as an MQTT client.
var servedAsClient = []string{
	"POST /v1/publish", "POST /v1/publish/bulk", "POST /v1/publish/atomic",
	"DELETE /v1/retained/{topic...}", "POST /v1/retained/delete", "GET /v1/messages",
}

// checkAdmits returns an error if a route needs a client, and the node lacks rules or a name. The
// client would retry until the timeout, and its message could be published long after that.
func (s *Server) checkAdmits(rt *route) error {
	if s.cfg.Refusal == nil || !slices.Contains(servedAsClient, rt.pattern) {
		return nil
	}
	if why := s.cfg.Refusal(); why != "" {
		return unavailable("%s", why)
	}
	return nil
}
