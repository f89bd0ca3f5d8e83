package admin

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/tokens"
)

type drainQuery struct {
	Rate int `query:"rate" default:"100" from:"1" to:"1000000" jsonschema:"clients that are disconnected in a second"`
	Wait int `query:"wait" default:"5" to:"3600" jsonschema:"seconds in which only /readyz changes, so that load balancers move on first"`
}

func (s *Server) drainRoutes() []route {
	o := s.cfg.Offloader
	return when(o != nil,
		operation("GET /v1/drain", tokens.Viewer, "Whether this node drains, and how far it is",
			func(context.Context, *none) (drain.Progress, error) { return o.Progress(), nil }),
		operation("POST /v1/drain", tokens.Administrator, "Send this node's clients elsewhere",
			func(_ context.Context, q *drainQuery) (drain.Progress, error) {
				o.Drain(q.Rate, time.Duration(q.Wait)*time.Second)
				return o.Progress(), nil
			}),
		operation("DELETE /v1/drain", tokens.Administrator, "Take clients again",
			func(context.Context, *none) (none, error) { o.Undo(); return none{}, nil }),
	)
}
