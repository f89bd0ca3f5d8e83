package config

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// envNames are the variables that set a flag, the first one that is set wins. FOXMQ_LOG is the level of the log, as
// it is with RUST_LOG, so the log's format needs another name.
func envNames(flag string) []string {
	switch flag {
	case "log":
		return []string{"FOXMQ_LOG_FORMAT"}
	case "secret-key":
		return []string{"FOXMQ_SECRET_KEY", "SECRET_KEY"}
	default:
		return []string{"FOXMQ_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))}
	}
}

// Variable returns the name of the variable that sets a flag.
func Variable(flag string) string { return envNames(flag)[0] }

// Merge gives each flag of flags that was not on the command line its value from the environment, or else from
// the settings file, which need not exist. The error has a line for each mistake, which names the
// variable, or the file and the line; getenv returns "" for a variable that is not set.
func Merge(flags *pflag.FlagSet, getenv func(string) string, settingsFile string) error {
	return errors.Join(MergeEnv(flags, getenv), mergeFile(flags, settingsFile))
}

// MergeEnv is the part of Merge that is about the environment.
func MergeEnv(flags *pflag.FlagSet, getenv func(string) string) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			return
		}
		for _, name := range envNames(f.Name) {
			if v := getenv(name); v != "" {
				if err := set(flags, f.Name, v); err != nil {
					errs = append(errs, fmt.Errorf("%s: %w", name, err))
				}
				return
			}
		}
	})
	return errors.Join(errs...)
}

// set sets a flag; its error says what is wrong with the value without repeating it, and without the flag's name.
func set(flags *pflag.FlagSet, name, value string) error {
	err := flags.Set(name, value)
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return cause(invalid)
	}
	return err
}

// cause says what a flag takes; that of a bool is the one value that pflag checks itself.
func cause(invalid *pflag.InvalidValueError) error {
	if invalid.GetFlag().Value.Type() == "bool" {
		return errors.New("want true or false")
	}
	return invalid.Unwrap()
}

func mergeFile(flags *pflag.FlagSet, path string) error {
	data, err := files.ReadText(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	return mergeSettings(flags, path, data)
}

// mergeSettings takes its keys in the order of the lines, and so are its errors.
func mergeSettings(flags *pflag.FlagSet, path string, data []byte) error {
	var settings map[string]any
	if err := tomlfile.Decode(path, data, &settings); err != nil {
		return err
	}
	lines := tomlfile.Lines(data)
	delete(settings, SourcesKey)
	var errs []error
	for _, key := range sortedByLine(settings, lines) {
		if err := mergeSetting(flags, key, settings[key]); err != nil {
			errs = append(errs, &tomlfile.Error{File: path, Line: lines[key], Err: err})
		}
	}
	return errors.Join(errs...)
}

func sortedByLine(settings map[string]any, lines map[string]int) []string {
	keys := make([]string, 0, len(settings))
	for key := range settings {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b string) int {
		if d := lines[a] - lines[b]; d != 0 {
			return d
		}
		return strings.Compare(a, b)
	})
	return keys
}

func mergeSetting(flags *pflag.FlagSet, key string, v any) error {
	f := flags.Lookup(key)
	if f == nil {
		return hint.OnTypo(hint.With(fmt.Errorf("unknown key %q", key), helpHint), "", key, names(flags))
	}
	switch v.(type) {
	case string, bool, int64:
	default:
		return fmt.Errorf("%s: want a string, a number or a boolean", key)
	}
	if f.Changed {
		return nil
	}
	if err := set(flags, key, fmt.Sprint(v)); err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// Lookup returns a setting of the node with that configuration directory, for commands that ask it: from the environment or the
// settings file, "" if neither says it. A file that cannot be read says nothing; the node reads it only at its start.
func Lookup(getenv func(string) string, dir, flag string) string {
	for _, name := range envNames(flag) {
		if v := getenv(name); v != "" {
			return v
		}
	}
	path := filepath.Join(dir, SettingsFile)
	data, err := files.ReadText(path)
	if err != nil {
		return ""
	}
	var settings map[string]any
	if tomlfile.Decode(path, data, &settings) != nil {
		return ""
	}
	set, _ := settings[flag].(string)
	return set
}
