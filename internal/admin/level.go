package admin

import (
	"context"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// Level manages the upgrade of the replicated machine to its next level. Its methods must be safe for concurrent use.
type Level interface {
	// Status returns the state of the upgrade for JSON.
	Status() any
	// LeaveOut records that the operator agrees to upgrade without these members. An error says which cannot be left
	// out.
	LeaveOut(members []int) error
}

// LevelRequest is the body of POST /v1/level.
type LevelRequest struct {
	Without []int `json:"without" jsonschema:"members by number; none revokes an earlier agreement"`
}

func (s *Server) levelRoutes() []route {
	return when(s.cfg.Level != nil,
		operation("GET /v1/level", tokens.Viewer, "The machine level, and what its next rise waits for",
			func(context.Context, *none) (any, error) { return s.cfg.Level.Status(), nil }),
		operation("POST /v1/level", tokens.Administrator, "Agree that the level rises without some members", s.leaveOut),
	)
}

func (s *Server) leaveOut(ctx context.Context, in *struct{ Body LevelRequest }) (any, error) {
	note(ctx, "without", in.Body.Without)
	if err := s.cfg.Level.LeaveOut(in.Body.Without); err != nil {
		return nil, badRequest("%v", err)
	}
	return s.cfg.Level.Status(), nil
}
