package admin

import (
	"context"
	"net/http"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/users"
)

// May answers what a client may do. An error says why there is no answer.
type May func(ctx context.Context, q *Question) (Answer, error)

// Question is what a client wants to do.
type Question struct {
	User, Client string // an anonymous client's user is ""
	Subscribe    bool   // and not publish
	Topic        string // or a filter, to subscribe
	QoS          byte
	Retain       bool
}

// Answer is the answer to GET /v1/may.
type Answer struct {
	May bool   `json:"may"`
	Why string `json:"why" jsonschema:"the rule that says so"`
}

type mayQuery struct {
	Action string `query:"action" of:"publish,subscribe" jsonschema:"required"`
	Topic  string `query:"topic" jsonschema:"required: a topic, or a filter to subscribe to"`
	User   string `query:"user" jsonschema:"absent: an anonymous client"`
	Client string `query:"client" jsonschema:"its client id"`
	QoS    byte   `query:"qos" to:"2"`
	Retain bool   `query:"retain"`
}

func (s *Server) mayRoutes() []route {
	return slices.Concat(
		when(s.cfg.May != nil, operation("GET /v1/may", tokens.Viewer, "Whether a client may publish or subscribe, and by which rule", s.may)),
		when(s.cfg.Files != nil, operation("GET /v1/permissions", tokens.Viewer, "The users and permissions of this node's files",
			func(context.Context, *none) (users.Files, error) { return s.cfg.Files(), nil })),
	)
}

func (s *Server) may(ctx context.Context, q *mayQuery) (Answer, error) {
	if q.Action == "" {
		return Answer{}, badRequest("action: want publish or subscribe")
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	answer, err := s.cfg.May(ctx, &Question{q.User, q.Client, q.Action == "subscribe", q.Topic, q.QoS, q.Retain})
	if err != nil {
		return answer, refusal(http.StatusUnprocessableEntity, "UNDECIDED", "%v", err)
	}
	return answer, nil
}
