package admin

import (
	"context"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/replica"
)

// Order submits a command, and returns its outcome once this node has applied it. Below machine level 7 it returns ErrLevel.
type Order func(context.Context, replica.Command) (replica.Outcome, error)

type timerID struct {
	ID uint64 `path:"id" jsonschema:"as GET /v1/timers lists it"`
}

func (s *Server) agreementRoutes() []route {
	return routesIf(s.cfg.Cluster != nil && s.cfg.Order != nil,
		operation("GET /v1/claims", tokens.Viewer, "Claims with their holders, by name", s.listClaims),
		operation("GET /v1/timers", tokens.Viewer, "Delayed messages, the earliest first", s.listTimers),
		operation("DELETE /v1/timers/{id}", tokens.Administrator, "Remove a delayed message", ordered(s.cancelTimer)),
	)
}

func (s *Server) listClaims(ctx context.Context, q *inspect.ClaimQuery) (inspect.ClaimList, error) {
	return s.cfg.Cluster.Claims(ctx, q)
}

func (s *Server) listTimers(_ context.Context, q *inspect.TimerQuery) (inspect.TimerList, error) {
	return s.cfg.Cluster.Timers(q)
}

func (s *Server) cancelTimer(ctx context.Context, in *timerID) (none, error) {
	outcome, err := s.cfg.Order(ctx, &replica.CancelTimer{ID: in.ID})
	if err == nil && outcome != replica.Applied {
		err = notFound("there is no such timer; it may have fired")
	}
	return none{}, err
}
