package logging

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// format appends one entry, including its newline.
type format func(dst []byte, e *zapcore.Entry, fields []zapcore.Field) []byte

func formatter(name string, colour bool) format {
	p := paint(colour)
	switch name {
	case "json":
		return appendJSON
	case "compact":
		return p.appendCompact
	case "pretty":
		return p.appendPretty
	default:
		return p.appendFull
	}
}

// timestamp formats a time in microseconds without trailing zeros.
func timestamp(t time.Time) string {
	return t.UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano)
}

func levelName(l zapcore.Level) string {
	if l <= Trace {
		return "TRACE"
	}
	return min(l, zapcore.ErrorLevel).CapitalString()
}

var fieldsEncoder = zapcore.NewJSONEncoder(zapcore.EncoderConfig{
	SkipLineEnding: true,
	EncodeTime:     zapcore.RFC3339NanoTimeEncoder,
	EncodeDuration: zapcore.StringDurationEncoder,
})

// appendJSON writes one object per line, with the message as the first field.
func appendJSON(dst []byte, e *zapcore.Entry, fields []zapcore.Field) []byte {
	all := append([]zapcore.Field{zap.String("message", e.Message)}, fields...)
	encoded, _ := fieldsEncoder.EncodeEntry(zapcore.Entry{}, all) // cannot fail: a field's error becomes another field
	defer encoded.Free()
	name, _ := json.Marshal(target(e.LoggerName)) // cannot fail for a string
	const line = `{"timestamp":%q,"level":%q,"fields":%s,"target":%s}` + "\n"
	return fmt.Appendf(dst, line, timestamp(e.Time), levelName(e.Level), encoded.Bytes(), name)
}

// paint writes the human-readable formats. Its value says whether to use colours.
type paint bool

// appendFull writes, for example: 2024-04-12T23:14:00Z INFO foxmq::mqtt::broker: listening for
// connections listen_addr=0.0.0.0:1883
func (p paint) appendFull(dst []byte, e *zapcore.Entry, fields []zapcore.Field) []byte {
	dst = p.append(dst, dim, timestamp(e.Time)+" ")
	dst = p.appendLevel(dst, e.Level)
	dst = p.append(dst, dim, target(e.LoggerName)+": ")
	dst = append(dst, printable(e.Message)...)
	return append(p.appendFields(dst, " ", "=", fields), '\n')
}

// appendCompact writes, for example: 23:14:00 INFO listening for connections
// listen_addr=0.0.0.0:1883
func (p paint) appendCompact(dst []byte, e *zapcore.Entry, fields []zapcore.Field) []byte {
	dst = p.append(dst, dim, e.Time.UTC().Format(time.TimeOnly)+" ")
	dst = p.appendLevel(dst, e.Level)
	dst = append(dst, printable(e.Message)...)
	return append(p.appendFields(dst, " ", "=", fields), '\n')
}

// appendPretty writes the full format with each field on a line of its own.
func (p paint) appendPretty(dst []byte, e *zapcore.Entry, fields []zapcore.Field) []byte {
	dst = p.appendFull(dst, e, nil)
	dst = p.appendFields(dst[:len(dst)-1], "\n    ", ": ", fields)
	return append(dst, '\n')
}

func (p paint) appendFields(dst []byte, before, between string, fields []zapcore.Field) []byte {
	for _, f := range fields {
		if f.Type != zapcore.SkipType {
			dst = append(dst, before...)
			dst = p.append(dst, dim, printable(f.Key)+between)
			dst = append(dst, word(fmt.Sprint(value(f)))...)
		}
	}
	return dst
}

// value returns a field's value. An object with several fields becomes a map.
func value(f zapcore.Field) any {
	if err, ok := f.Interface.(error); ok && f.Type == zapcore.ErrorType {
		return err
	}
	object := zapcore.NewMapObjectEncoder()
	f.AddTo(object)
	if v, ok := object.Fields[f.Key]; ok {
		return v
	}
	return object.Fields
}

// word quotes a text that is empty or has spaces, quotes or equals signs.
func word(s string) string {
	if s == "" || strings.ContainsAny(s, " \"=") {
		return strconv.Quote(s)
	}
	return printable(s)
}

// printable quotes a text with control characters, so that a client's name can neither forge a log
// line nor control the terminal.
func printable(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		return strconv.Quote(s)
	}
	return s
}

// ANSI colours.
const (
	dim    = "\x1b[2m"
	red    = "\x1b[31m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	blue   = "\x1b[34m"
	purple = "\x1b[35m"
	reset  = "\x1b[0m"
)

func (p paint) appendLevel(dst []byte, l zapcore.Level) []byte {
	name := levelName(l)
	colour := map[string]string{"TRACE": purple, "DEBUG": blue, "INFO": green, "WARN": yellow, "ERROR": red}[name]
	dst = p.append(dst, colour, fmt.Sprintf("%5s", name))
	return append(dst, ' ')
}

func (p paint) append(dst []byte, colour, s string) []byte {
	if !p {
		return append(dst, s...)
	}
	return append(append(append(dst, colour...), s...), reset...)
}
