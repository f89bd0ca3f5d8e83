package admin

import "github.com/foxmq/foxmq/internal/admin/tokens"

func (s *Server) problemRoutes() []route {
	return when(s.cfg.Cluster != nil,
		operation("GET /v1/problems", tokens.Viewer, "What is wrong on any node, with cause and remedy", s.cfg.Cluster.Problems),
	)
}
