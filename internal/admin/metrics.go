package admin

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/tokens"
)

// maxScrapes is how many scrapes are answered at a time. Prometheus needs one; more are refused with 503, to protect
// the node.
const maxScrapes = 3

// metrics serves the metrics of c, the Go runtime and the process. It has its own registry, without metrics that
// libraries register globally. The 20 KB are not worth compressing.
func metrics(c prometheus.Collector, log *zap.Logger) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(c, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{
		ErrorLog:            zap.NewStdLog(log),
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: maxScrapes,
		DisableCompression:  true,
	})
}

func (s *Server) metricsRoutes() []route {
	if s.cfg.Metrics == nil {
		return nil
	}
	h := metrics(s.cfg.Metrics, s.cfg.Logger)
	return []route{raw("GET /metrics", tokens.Viewer, "This node's metrics for Prometheus", textMedia,
		func(w http.ResponseWriter, r *http.Request, _ *none) error { h.ServeHTTP(w, r); return nil })}
}
