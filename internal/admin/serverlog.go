package admin

import (
	"log"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/logging"
)

// serverLog takes the lines that net/http logs. Anybody can cause a failed TLS handshake, so those lines are limited.
type serverLog struct{ all, limited *zap.Logger }

func newServerLog(to *zap.Logger) *log.Logger {
	return log.New(serverLog{to, logging.Limit(to)}, "", 0)
}

func (l serverLog) Write(b []byte) (int, error) {
	line := strings.TrimSpace(string(b))
	rest, handshake := strings.CutPrefix(line, "http: TLS handshake error from ")
	switch from, cause, _ := strings.Cut(rest, ": "); {
	case !handshake:
		l.all.Info(line)
	case cause != "EOF": // which is a health check that only connects
		l.limited.Info("TLS handshake failed", zap.String("remote_addr", from), zap.String("error", cause))
	}
	return len(b), nil
}
