package admin

import (
	"net/http"
	"slices"
)

// servedByFollowers lists the routes that a follower serves. It refuses all others, so that a new
// route cannot report success for a command that the cluster ignores from a follower.
var servedByFollowers = []string{
	// It shows itself.
	"GET /healthz", "GET /readyz", "GET /status", "GET /metrics", "GET /v1/whoami", "GET /v1/openapi.json",
	"GET /v1/nodes", "GET /v1/history", "GET /v1/problems", "GET /v1/members", "GET /v1/graph",
	"GET /v1/permissions", "GET /v1/may", "GET /v1/stream", "GET /v1/trust", "GET /v1/spare",

	// It configures, drains and traces itself.
	"GET /v1/settings", "PATCH /v1/settings", "GET /v1/files",
	"GET /v1/drain", "POST /v1/drain", "DELETE /v1/drain",
	"GET /v1/traces", "POST /v1/traces",
	"GET /v1/traces/{name}", "PUT /v1/traces/{name}/stop", "DELETE /v1/traces/{name}",

	// It publishes and subscribes.
	"POST /v1/publish", "POST /v1/publish/bulk", "POST /v1/publish/atomic",
	"DELETE /v1/retained/{topic...}", "POST /v1/retained/delete", "GET /v1/messages",

	// It reads the replicated state.
	"GET /v1/retained", "GET /v1/retained/{topic...}", "GET /v1/topics", "GET /v1/stream/{place}/copies",
	"GET /v1/clients", "GET /v1/clients/{clientid...}", "GET /v1/sessions", "GET /v1/subscriptions",
	"GET /v1/queues", "GET /v1/queues/{name}", "GET /v1/claims", "GET /v1/timers", "GET /v1/timers/users/{name...}",
	"GET /v1/users", "GET /v1/users/{name...}", "GET /v1/bans", "GET /v1/quotas", "GET /v1/limits",
	"GET /v1/removed-users", "GET /v1/removed-users/{name...}", "GET /v1/unordered",
}

func (rt *route) needsMember() bool { return !slices.Contains(servedByFollowers, rt.pattern) }

// OnFollower reports whether the node is a follower.
func (s *Server) OnFollower() bool { return s.cfg.AskMember != nil }

// serveHere runs a route, unless it needs a member or an administrator, and this node is none.
func (s *Server) serveHere(w http.ResponseWriter, r *http.Request, rt *route) error {
	if s.OnFollower() && rt.needsMember() {
		return refusal(http.StatusConflict, "NOT_A_MEMBER", "%v", s.cfg.AskMember())
	}
	if rt.needsAdministrator() {
		if err := s.checkAdministrator(); err != nil {
			return err
		}
	}
	if err := s.checkAdmits(rt); err != nil {
		return err
	}
	return rt.serve(w, r)
}
