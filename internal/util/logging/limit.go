package logging

import (
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/time/rate"
)

// A logger from Limit writes each message up to limitBurst times at once, and then once
// per limitInterval.
const (
	limitBurst    = 10
	limitInterval = time.Second
)

// Limit returns a logger for messages that clients or attackers can cause as often as they like. It
// drops messages that are too frequent, and reports their number in the field left_out of the next
// line with the same text.
func Limit(log *zap.Logger) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return &limited{c, &budgets{of: map[string]*Budget{}}}
	}))
}

// limited is an immutable zapcore.Core, safe for concurrent use.
type limited struct {
	zapcore.Core
	budgets *budgets
}

// budgets holds the rate limit of each log message. The texts of messages are constants, so the map
// stays small.
type budgets struct {
	mu sync.Mutex
	of map[string]*Budget // guarded by mu
}

// Budget limits how often one kind of log line is written. The zero value is ready. It is not safe
// for concurrent use.
type Budget struct {
	rate    *rate.Limiter // nil before the first line
	leftOut int           // number of lines dropped since the last one was written
}

// Spend reports whether a line may be written now, and how many were dropped before it. The first
// call sets the burst and the interval.
func (b *Budget) Spend(now time.Time, burst int, interval time.Duration) (leftOut int, ok bool) {
	if b.rate == nil {
		b.rate = rate.NewLimiter(rate.Every(interval), burst)
	}
	if !b.rate.AllowN(now, 1) {
		b.leftOut++
		return 0, false
	}
	leftOut, b.leftOut = b.leftOut, 0
	return leftOut, true
}

func (l *limited) With(fields []zapcore.Field) zapcore.Core {
	return &limited{l.Core.With(fields), l.budgets}
}

func (l *limited) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if l.Core.Check(e, nil) == nil {
		return checked
	}
	leftOut, ok := l.budgets.spend(e.Message, e.Time)
	switch {
	case !ok:
		return checked
	case leftOut > 0:
		return l.Core.With([]zapcore.Field{zap.Int("left_out", leftOut)}).Check(e, checked)
	}
	return l.Core.Check(e, checked)
}

// spend reports whether a message may be written now, and how many were dropped before it.
func (b *budgets) spend(message string, now time.Time) (leftOut int, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.of[message] == nil {
		b.of[message] = &Budget{}
	}
	return b.of[message].Spend(now, limitBurst, limitInterval)
}
