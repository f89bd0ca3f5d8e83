package admin

import (
	"context"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/history"
)

// ErrNoMessage is returned by History.Erase for a position without a message.
var ErrNoMessage = refusal(http.StatusNotFound, "NOT_FOUND", "there is no message at that position")

// History gives access to the part of the ordered stream that a node keeps on disk. Its methods must be safe for concurrent use.
type History interface {
	Kept() Kept
	// Erase erases a message's payload on all nodes. It returns once the cluster has ordered the erasure.
	Erase(ctx context.Context, p history.MessageID) error
}

// Kept is the answer to GET /v1/stream.
type Kept struct {
	Keep   string          `json:"keep" jsonschema:"the node's setting keep-stream"`
	Bytes  int64           `json:"bytes"`
	Ranges []history.Range `json:"ranges" jsonschema:"the ranges of stream indexes that the node has, in ascending order"`
}

type erasure struct {
	Place string `path:"place" jsonschema:"the message's position: a stream index such as 1234, or an index and the message's number within it, such as 1234.1"`
}

func (s *Server) historyRoutes() []route {
	return routesIf(s.cfg.History != nil,
		operation("GET /v1/stream", tokens.Viewer, "The part of the ordered stream that this node keeps",
			func(context.Context, *none) (Kept, error) { return s.cfg.History.Kept(), nil }),
		operation("DELETE /v1/stream/{place}", tokens.Administrator, "Erase a message's payload from the history of all nodes", ordered(s.erase)),
	)
}

func (s *Server) erase(ctx context.Context, in *erasure) (none, error) {
	p, ok := history.ParseMessageID(in.Place)
	if !ok || p.Index == 0 {
		return none{}, badRequest("place: want an index such as 1234 or 1234.1")
	}
	return none{}, s.cfg.History.Erase(ctx, p)
}
