package expiry

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

var errNoList = errors.New(config.ExpiryKey + `: want an array such as ["sensors/#=1h", "sensors/config/#=never"]`)

// Setting holds the rules that are in force, and follows the changes of the settings file.
//
// Concurrency: one goroutine at a time calls Run; any may call the other methods.
type Setting struct {
	log     *zap.Logger
	given   *Rules // by a flag, a variable or a program; they replace those of the file
	file    *files.ConfigFile
	watcher *files.Watcher
	rules   atomic.Pointer[Rules]
}

// Load reads a list for Parse, and the rules in a settings file that need not exist.
func Load(list, path string, log *zap.Logger) (*Setting, error) {
	given, listErr := Parse(list)
	s := &Setting{log: log, given: given, watcher: files.NewWatcher()}
	s.rules.Store(given)

	// The user sources watch the same file, and report what is wrong with it as a whole.
	started := false
	s.file = files.NewConfigFile(path, zap.NewNop(), func(data []byte) error {
		var settings map[string]any
		if err := tomlfile.Decode(path, data, &settings); err != nil {
			return err
		}

		err := s.use(settings[config.ExpiryKey])
		if err == nil {
			return nil
		}
		err = &tomlfile.Error{File: path, Line: tomlfile.Lines(data)[config.ExpiryKey], Err: err}
		if started {
			log.Error("message-expiry not reloaded; the old rules stay in force",
				zap.Error(err), zap.String("hint", cmp.Or(hint.Of(err), "foxmq check tests the file")))
		}
		return err
	})
	_, fileErr := s.file.Read()
	started = true

	return s, errors.Join(listErr, fileErr)
}

// use puts the file's value of the setting in force, unless other rules are given.
func (s *Setting) use(value any) error {
	rules, err := parseValue(value)
	if err != nil {
		return err
	}

	if s.given != nil && rules != nil {
		s.log.Warn("message-expiry in the file has no effect, since the flag or the variable overrides it",
			zap.String("file", s.file.Path()), zap.String("hint", "remove one of them"))
	}
	s.rules.Store(cmp.Or(s.given, rules))
	return nil
}

// parseValue reads a decoded value of TOML: a list for Parse, or an array of single rules.
func parseValue(value any) (*Rules, error) {
	switch value := value.(type) {
	case nil:
		return nil, nil
	case string:
		return Parse(value)
	case []any:
		texts := make([]string, len(value))
		for i, element := range value {
			text, isText := element.(string)
			if !isText {
				return nil, errNoList
			}
			texts[i] = text
		}
		return parseAll(texts)
	}
	return nil, errNoList
}

// Rules returns the rules that are in force. It returns nil if there are none, or if s is nil.
func (s *Setting) Rules() *Rules {
	if s == nil {
		return nil
	}
	return s.rules.Load()
}

// Refusals returns the file if its last reload has failed.
func (s *Setting) Refusals() []files.Refusal { return s.file.Refusals() }

// Readings returns the last reading of the file.
func (s *Setting) Readings() []files.Reading { return s.file.Readings() }

// Reload makes Run read the file now.
func (s *Setting) Reload(ctx context.Context) { s.watcher.Reload(ctx) }

// Run reloads the file until ctx ends. It calls changed when other rules have come into force.
func (s *Setting) Run(ctx context.Context, changed func()) {
	s.watcher.Run(ctx, func(force bool) {
		before := s.Rules()
		s.file.Refresh(force)

		if now := s.Rules(); now != before && !slices.Equal(now.Canonical(), before.Canonical()) {
			s.log.Info("message-expiry reloaded", zap.String("file", s.file.Path()), zap.Int("rules", now.Len()))
			changed()
		}
	})
}
