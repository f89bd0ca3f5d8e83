package gossip

import (
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/time/rate"
)

// Each kind of log line may be written in a burst of noticeBurst, and after that once a minute.
const (
	noticeBurst     = 4
	noticePerSecond = 1.0 / 60
)

// notice limits how often one kind of log line about one peer, or about unknown hosts, is written.
type notice struct {
	mu         sync.Mutex
	rate       *rate.Limiter // nil before the first line; guarded by mu
	suppressed int           // lines dropped since the last one written, guarded by mu
}

// warn, error and info log at these levels.
func (n *notice) warn(log *zap.Logger, message string, fields ...zap.Field) {
	n.log(log, zapcore.WarnLevel, message, fields)
}

func (n *notice) error(log *zap.Logger, message string, fields ...zap.Field) {
	n.log(log, zapcore.ErrorLevel, message, fields)
}

func (n *notice) info(log *zap.Logger, message string, fields ...zap.Field) {
	n.log(log, zapcore.InfoLevel, message, fields)
}

// log writes the line if the rate allows, and adds the number of lines that were suppressed since the last one.
func (n *notice) log(log *zap.Logger, level zapcore.Level, message string, fields []zap.Field) {
	suppressed, ok := n.allow(time.Now())
	if !ok {
		return
	}
	if suppressed > 0 {
		fields = append(fields, zap.Int("suppressed", suppressed))
	}
	log.Log(level, message, fields...)
}

func (n *notice) allow(now time.Time) (suppressed int, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rate == nil {
		n.rate = rate.NewLimiter(noticePerSecond, noticeBurst)
	}
	if !n.rate.AllowN(now, 1) {
		n.suppressed++
		return 0, false
	}
	suppressed, n.suppressed = n.suppressed, 0
	return suppressed, true
}
