package admin

import (
	"context"
	"errors"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/broker"
)

// Errors about a client that is not there.
var (
	errNotConnected = refusal(http.StatusNotFound, "CLIENTID_NOT_FOUND", "the client is not connected")
	errNoClient     = refusal(http.StatusNotFound, "CLIENTID_NOT_FOUND",
		"the client is not connected, and has no session")
)

type disconnection struct {
	ID      string `path:"clientid"`
	Session bool   `query:"session" jsonschema:"also end the client's session, with its subscriptions and queued messages, even if it is not connected"`
}

func (s *Server) clientRoutes() []route {
	return routesIf(s.cfg.Cluster != nil,
		operation("GET /v1/clients", tokens.Viewer,
			"List the clients of all nodes, and the sessions of disconnected clients", s.cfg.Cluster.Clients),
		operation("GET /v1/clients/{clientid...}", tokens.Viewer,
			"A client with its subscriptions, queue and messages in flight", s.showClient),
		operation("DELETE /v1/clients/{clientid...}", tokens.Administrator,
			"Disconnect a client", ordered(s.disconnect)),
		operation("GET /v1/sessions", tokens.Viewer,
			"List the persistent sessions, with their backlog and when they were last seen", s.cfg.Cluster.Sessions),
		operation("POST /v1/sessions/remove", tokens.Administrator,
			"Remove the disconnected sessions that meet all given filters", s.removeSessions),
		operation("GET /v1/subscriptions", tokens.Viewer,
			"List the subscriptions of all clients, sorted by topic filter", s.cfg.Cluster.Subscriptions),
	)
}

func (s *Server) showClient(ctx context.Context, q *inspect.DetailQuery) (inspect.ClientDetail, error) {
	q.Visible = seesPayloads(ctx)
	client, err := s.cfg.Cluster.Client(ctx, q)
	if errors.Is(err, inspect.ErrNotFound) {
		err = errNoClient
	}
	return client, err
}

func (s *Server) disconnect(ctx context.Context, in *disconnection) (none, error) {
	addLogField(ctx, "session", in.Session)
	end, absent := s.cfg.Broker.Disconnect, errNotConnected
	if in.Session {
		end, absent = s.cfg.Broker.EndSession, errNoClient
	}
	err := end(ctx, in.ID)
	if errors.Is(err, broker.ErrNotConnected) {
		return none{}, absent
	}
	return none{}, LevelError(err)
}
