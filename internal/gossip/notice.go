package gossip

import (
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/foxmq/foxmq/internal/util/logging"
)

// Each kind of log line may be written in a burst of noticeBurst, and after that once a minute.
const (
	noticeBurst = 4
	noticeEvery = time.Minute
)

// notice limits how often one kind of log line about one peer, or about unknown hosts, is written.
type notice struct {
	mu     sync.Mutex
	budget logging.Budget // guarded by mu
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

// log writes the line if the rate allows, and adds the number of lines that were suppressed since
// the last one.
func (n *notice) log(log *zap.Logger, level zapcore.Level, message string, fields []zap.Field) {
	n.mu.Lock()
	suppressed, ok := n.budget.Spend(time.Now(), noticeBurst, noticeEvery)
	n.mu.Unlock()
	if !ok {
		return
	}
	if suppressed > 0 {
		fields = append(fields, zap.Int("suppressed", suppressed))
	}
	log.Log(level, message, fields...)
}
