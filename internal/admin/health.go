package admin

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// Node tells how far the node is. Its methods must be quick and safe for concurrent use.
type Node interface {
	// Ready reports whether clients are served in full, and if not, the reason in one short line.
	Ready() (ready bool, reason string)
	// Index returns the index of the last transaction that has taken effect on this node.
	Index() uint64
}

func (s *Server) healthRoutes() []route {
	return released(slices.Concat(
		[]route{
			raw("GET /healthz", everybody, "Answers ok as long as the process runs", textMedia, live),
			raw("GET /readyz", everybody, "Answers ready, or 503 and the reason why clients are not served in full", textMedia, s.ready),
		},
		when(s.cfg.Status != nil, operation("GET /status", tokens.Viewer, "Everything that this node reports about itself",
			func(context.Context, *none) (any, error) { return s.cfg.Status(), nil })),
		s.metricsRoutes(),
	)...)
}

func live(w http.ResponseWriter, _ *http.Request, _ *none) error { return line(w, http.StatusOK, "ok") }

func (s *Server) ready(w http.ResponseWriter, _ *http.Request, _ *none) error {
	code, answer := http.StatusOK, "ready"
	if ok, reason := s.cfg.Node.Ready(); !ok {
		code, answer = http.StatusServiceUnavailable, reason
	}
	if s.cfg.Note != nil && s.cfg.Note() != "" {
		answer += "\n" + s.cfg.Note()
	}
	return line(w, code, answer)
}

func line(w http.ResponseWriter, status int, text string) error {
	begin(w, status, textMedia)
	_, _ = io.WriteString(w, text+"\n") // the client is gone
	return nil
}
