package logging

import (
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap/zapcore"
)

// off is a level higher than that of any log entry, so it turns logging off.
const off = zapcore.FatalLevel + 1

var levels = map[string]zapcore.Level{
	"off":   off,
	"error": zapcore.ErrorLevel,
	"warn":  zapcore.WarnLevel,
	"info":  zapcore.InfoLevel,
	"debug": zapcore.DebugLevel,
	"trace": Trace,
}

// Filter holds the lowest level that is logged for each target. A target names a part of the
// program, such as foxmq::gossip.
type Filter struct {
	level   zapcore.Level // the level for targets that are not listed in the field targets
	targets []directive
}

type directive struct {
	target string // the level also applies to nested targets, such as foxmq::mqtt::broker for foxmq::mqtt
	level  zapcore.Level
}

// FromEnvironment parses the filter in FOXMQ_LOG or, if that is empty, in RUST_LOG. The default
// level is info. Parts of RUST_LOG that are meant for other programs are ignored.
func FromEnvironment(getenv func(string) string) (Filter, error) {
	if s := getenv("FOXMQ_LOG"); s != "" {
		return ParseFilter(s)
	}
	f := Filter{level: zapcore.InfoLevel}
	for part := range strings.SplitSeq(getenv("RUST_LOG"), ",") {
		_ = f.add(part)
	}
	return f, nil
}

// ParseFilter parses a list of levels and target=level, such as
// "info,foxmq::gossip=debug,foxmq::mqtt=off". A target without a level is logged at all levels. The
// longest matching target decides.
func ParseFilter(s string) (Filter, error) {
	f := Filter{level: zapcore.InfoLevel}
	for part := range strings.SplitSeq(s, ",") {
		if err := f.add(part); err != nil {
			return Filter{}, err
		}
	}
	return f, nil
}

// add parses one comma-separated part of a filter.
func (f *Filter) add(part string) error {
	part = strings.TrimSpace(part)
	name, levelName, both := strings.Cut(part, "=")
	level, known := levels[strings.ToLower(levelName)]
	if !both {
		level, known = levels[strings.ToLower(part)]
	}
	switch {
	case part == "":
	case !both && known:
		f.level = level
	case !both && within(part, "foxmq") && isTarget(part):
		f.targets = append(f.targets, directive{part, Trace})
	case known && isTarget(name):
		f.targets = append(f.targets, directive{name, level})
	default:
		return fmt.Errorf("log level %q: want off, error, warn, info, debug, trace or target=level", part)
	}
	return nil
}

func isTarget(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return r != ':' && r != '_' && r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}

// any reports whether some target writes entries of that level.
func (f *Filter) any(level zapcore.Level) bool {
	return level >= f.level || slices.ContainsFunc(f.targets, func(d directive) bool { return level >= d.level })
}

func (f *Filter) allows(target string, level zapcore.Level) bool {
	least, longest := f.level, -1
	for _, d := range f.targets {
		if len(d.target) > longest && within(target, d.target) {
			least, longest = d.level, len(d.target)
		}
	}
	return level >= least
}

// within reports whether target equals parent or is nested in it.
func within(target, parent string) bool {
	rest, ok := strings.CutPrefix(target, parent)
	return ok && (rest == "" || strings.HasPrefix(rest, "::"))
}
