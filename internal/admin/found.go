package admin

import (
	"context"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// Founded is the answer to POST /v1/found.
type Founded struct {
	Without []int `json:"without" jsonschema:"members that the cluster is founded without"`
}

func (s *Server) foundRoutes() []route {
	return when(s.cfg.Found != nil, operation("POST /v1/found", tokens.Administrator, "Found the cluster without the missing members", s.found))
}

func (s *Server) found(context.Context, *none) (Founded, error) {
	without, err := s.cfg.Found()
	if err != nil {
		return Founded{}, conflict("%v", err)
	}
	return Founded{Without: append([]int{}, without...)}, nil
}
