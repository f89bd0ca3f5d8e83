package listener

import (
	"net"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// reporter returns the function with which a listener records and logs the connections that it
// refuses. The argument withCause gives the listener's errors their causes.
func (s *Set) reporter(p *planned, withCause func(error) error) func(from net.Addr, err error) {
	log := s.cfg.Log.Named(kinds[p.Kind].logger).With(zap.String("listener", p.Name))
	checks := logging.Limit(log)
	var lines cause.Lines

	return func(from net.Addr, err error) {
		err = withCause(err)
		s.record(from, err)

		address := zap.Stringer("remote_addr", from)
		failure := zap.String("error", logging.Redact(err.Error()))
		why := cause.Of(err)
		if why == nil { // a health check that only connects
			checks.Debug("connection refused", address, failure)
			return
		}

		if explanation := lines.Fields(why, "", iplimit.IP(from), ""); explanation != nil {
			log.Info("connection refused", append([]zap.Field{address, failure}, explanation...)...)
		}
	}
}
