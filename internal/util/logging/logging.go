// Package logging sets up zap: the four log formats, and a log level for each target (part of
// the program).
//
// A message is a constant; variable parts are fields with snake_case names. A logger's name, parts
// joined by dots, becomes the target: "mqtt.broker" is written foxmq::mqtt::broker.
package logging

import (
	"io"
	"slices"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Trace is the level below zap's debug.
const Trace = zapcore.DebugLevel - 1

// Config configures a logger.
type Config struct {
	Format string // full, compact, pretty or json; anything else means full
	Filter Filter
	Out    io.Writer // receives one whole entry per call, never concurrently
	Colour bool      // ANSI colours; ignored by json
}

// New returns a logger without a buffer.
func New(c Config) *zap.Logger {
	out, format := zapcore.Lock(zapcore.AddSync(c.Out)), formatter(c.Format, c.Colour)
	return zap.New(&core{
		enabled: c.Filter.any,
		allows:  c.Filter.allows,
		write: func(e zapcore.Entry, fields []zapcore.Field) error {
			_, err := out.Write(format(nil, &e, fields))
			return err
		},
	})
}

// core is an immutable zapcore.Core, safe for concurrent use.
type core struct {
	enabled func(zapcore.Level) bool                   // whether any target logs at this level
	allows  func(target string, l zapcore.Level) bool  // nil: all targets are alike
	write   func(zapcore.Entry, []zapcore.Field) error // gets the fields without credentials
	with    []zapcore.Field                            // added to every entry
}

func (c *core) Enabled(level zapcore.Level) bool { return c.enabled(level) }

func (c *core) With(fields []zapcore.Field) zapcore.Core {
	child := *c
	child.with = append(c.with[:len(c.with):len(c.with)], fields...)
	return &child
}

func (c *core) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.enabled(e.Level) && (c.allows == nil || c.allows(target(e.LoggerName), e.Level)) {
		return checked.AddCore(e, c)
	}
	return checked
}

func (c *core) Write(e zapcore.Entry, fields []zapcore.Field) error {
	all := slices.Concat(c.with, fields)
	for i := range all {
		all[i] = RedactField(all[i])
	}
	return c.write(e, all)
}

// Sync implements zapcore.Core; there is no buffer.
func (c *core) Sync() error { return nil }

func target(loggerName string) string {
	if loggerName == "" {
		return "foxmq"
	}
	return "foxmq::" + strings.ReplaceAll(loggerName, ".", "::")
}
