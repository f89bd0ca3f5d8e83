package logging

import (
	"context"
	"log/slog"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/foxmq/foxmq/internal/util/container"
)

// Zap returns a zap logger that writes to a slog logger. For nil it returns one that logs nothing.
func Zap(to *slog.Logger) *zap.Logger {
	if to == nil {
		return zap.NewNop()
	}
	if ours, ok := to.Handler().(*toZap); ok {
		return ours.log
	}
	return zap.New(&core{
		enabled: func(l zapcore.Level) bool { return to.Enabled(context.Background(), slogLevel(l)) },
		write: func(e zapcore.Entry, fields []zapcore.Field) error {
			r := slog.NewRecord(e.Time, slogLevel(e.Level), e.Message, 0)
			r.AddAttrs(slog.String("target", target(e.LoggerName)))
			for _, f := range fields {
				r.AddAttrs(attr(f))
			}
			return to.Handler().Handle(context.Background(), r)
		},
	})
}

func attr(f zapcore.Field) slog.Attr {
	if f.Type == zapcore.SkipType {
		return slog.Attr{} // handlers skip an empty Attr
	}
	return slog.Any(f.Key, value(f))
}

// slogLevel converts a zap level. The levels of zap are 1 apart, those of slog 4, and info is 0
// in both.
func slogLevel(l zapcore.Level) slog.Level { return slog.Level(l) * 4 }

// Slog returns a slog logger that writes to log. Passing the result to Zap returns log again.
func Slog(log *zap.Logger) *slog.Logger { return slog.New(&toZap{log}) }

// toZap is a slog.Handler that writes to a zap.Logger.
type toZap struct{ log *zap.Logger }

func (h *toZap) Enabled(_ context.Context, l slog.Level) bool {
	return h.log.Core().Enabled(zapLevel(l))
}

func (h *toZap) Handle(_ context.Context, r slog.Record) error {
	fields := make([]zap.Field, 0, r.NumAttrs())
	r.Attrs(func(a slog.Attr) bool { fields = append(fields, field(a)); return true })
	h.log.Log(zapLevel(r.Level), r.Message, fields...)
	return nil
}

func (h *toZap) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &toZap{h.log.With(container.Map(attrs, field)...)}
}

func (h *toZap) WithGroup(name string) slog.Handler { return &toZap{h.log.With(zap.Namespace(name))} }

func field(a slog.Attr) zap.Field { return zap.Any(a.Key, a.Value.Resolve().Any()) }

// zapLevel is the inverse of slogLevel. It rounds down, within Trace to error.
func zapLevel(l slog.Level) zapcore.Level {
	return zapcore.Level(min(max(l, slogLevel(Trace)), slog.LevelError) >> 2)
}
