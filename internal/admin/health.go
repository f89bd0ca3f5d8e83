package admin

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// Node reports the node's readiness and progress. Its methods must be quick and safe for
// concurrent use.
type Node interface {
	// Ready reports whether the node is ready for clients. If it is not, reason says why in one
	// short line.
	Ready() (ready bool, reason string)
	// Index returns the index of the last transaction that has taken effect on this node.
	Index() uint64
}

func (s *Server) healthRoutes() []route {
	return firstRelease(slices.Concat(
		[]route{
			raw("GET /healthz", everybody, "Answers ok as long as the process runs", textMedia, s.live),
			raw("GET /readyz", everybody,
				"Answers ready, or 503 with the reason why the node cannot fully serve clients", textMedia, s.ready),
		},
		routesIf(s.cfg.Status != nil,
			operation("GET /status", tokens.Viewer, "Everything that this node reports about itself", s.status)),
		s.metricsRoutes(),
	)...)
}

func (s *Server) status(ctx context.Context, _ *none) (any, error) {
	if callerOf(ctx).Role == "" && s.cfg.PublicStatus != nil {
		return s.cfg.PublicStatus(), nil
	}
	return s.cfg.Status(), nil
}

// ConfigDirHeader has the percent-encoded path of the configuration directory in the answer to /healthz,
// so that a command learns it without sending a token. Only a listener with a generated token sets it:
// it serves this machine alone, and names its data directory to anybody too.
const ConfigDirHeader = "Foxmq-Config-Dir"

func (s *Server) live(w http.ResponseWriter, _ *http.Request, _ *none) error {
	if s.cfg.Open && s.cfg.ConfigDir != "" {
		w.Header().Set(ConfigDirHeader, url.PathEscape(absolute(s.cfg.ConfigDir)))
	}
	return writeLine(w, http.StatusOK, "ok")
}

func (s *Server) ready(w http.ResponseWriter, r *http.Request, _ *none) error {
	code, answer := http.StatusOK, "ready"
	if ok, reason := s.cfg.Node.Ready(); !ok {
		code, answer = http.StatusServiceUnavailable, reason
	}
	if s.cfg.Note != nil && s.cfg.Note() != "" {
		answer += "\n" + s.cfg.Note()
	}
	if s.checkAdministrator() != nil {
		w.Header().Set(NotAdministratorHeader, "true")
	}
	if host := r.URL.Query().Get("host"); host != "" && s.cfg.IsRestrictedHost != nil && s.cfg.IsRestrictedHost(host) {
		w.Header().Set(RestrictedHostHeader, "true")
	}
	return writeLine(w, code, answer)
}

func writeLine(w http.ResponseWriter, status int, text string) error {
	writeHeader(w, status, textMedia)
	_, _ = io.WriteString(w, text+"\n") // fails only if the client is gone
	return nil
}

// maxScrapes is how many requests for /metrics are answered at a time. Prometheus needs one; to
// protect the node, further ones get 503.
const maxScrapes = 3

// metricsRoutes serves the metrics of the node, the Go runtime and the process. It has its own
// registry, to leave out metrics that libraries register globally. The response of about 20 KB is
// not worth compressing.
func (s *Server) metricsRoutes() []route {
	if s.cfg.Metrics == nil {
		return nil
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.cfg.Metrics, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	h := promhttp.HandlerFor(registry, promhttp.HandlerOpts{
		ErrorLog:            zap.NewStdLog(s.cfg.Logger),
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: maxScrapes,
		DisableCompression:  true,

		// The library's default gains formats over time, which would change the answers to existing scrapers.
		AcceptedFormats: []expfmt.Format{
			expfmt.NewFormat(expfmt.TypeProtoDelim), expfmt.NewFormat(expfmt.TypeProtoText),
			expfmt.NewFormat(expfmt.TypeProtoCompact), expfmt.NewFormat(expfmt.TypeTextPlain),
		},
	})
	return []route{raw("GET /metrics", tokens.Viewer, "This node's metrics for Prometheus", textMedia,
		func(w http.ResponseWriter, r *http.Request, _ *none) error { h.ServeHTTP(w, r); return nil })}
}
