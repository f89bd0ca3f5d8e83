package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// Variable returns the name of the variable that sets a flag. FOXMQ_LOG is already used for the log
// level, like RUST_LOG, so the variable for --log, which sets the log format, has another name.
func Variable(flag string) string {
	if flag == "log" {
		return "FOXMQ_LOG_FORMAT"
	}
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// lookupEnv returns the variable that sets a flag, and its value, or "" if it is not set. The key
// may also be in SECRET_KEY.
func lookupEnv(getenv func(string) string, flag string) (name, value string) {
	name = Variable(flag)
	if flag == "secret-key" && getenv(name) == "" {
		name = "SECRET_KEY"
	}
	return name, getenv(name)
}

// Merge sets each flag that was not on the command line from the environment, or else from the
// settings file, which need not exist. The error has a line for each mistake, which names the
// variable, or the file and the line. Getenv returns "" for an unset variable.
func Merge(flags *pflag.FlagSet, getenv func(string) string, settingsFile string) error {
	return errors.Join(MergeEnv(flags, getenv), mergeFile(flags, settingsFile))
}

// MergeEnv sets each flag that was not on the command line from the environment.
func MergeEnv(flags *pflag.FlagSet, getenv func(string) string) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		if name, v := lookupEnv(getenv, f.Name); v != "" && !f.Changed {
			if err := set(flags, f.Name, v); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, err))
			}
		}
	})
	return errors.Join(errs...)
}

// set sets a flag; its error says what is wrong with the value without repeating it, and without
// the flag's name.
func set(flags *pflag.FlagSet, name, value string) error {
	err := flags.Set(name, value)
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	switch {
	case !ok:
		return err
	case invalid.GetFlag().Value.Type() == "bool": // pflag checks booleans itself, so its message is replaced
		return errors.New("want true or false")
	}
	return invalid.Unwrap()
}

func mergeFile(flags *pflag.FlagSet, path string) error {
	data, err := files.ReadText(path)
	if files.UnlessMissing(err) != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	return mergeSettings(flags, path, data)
}

// MergeText sets flags from the content of a settings file that need not be on the disk yet.
func MergeText(flags *pflag.FlagSet, path string, data []byte) error {
	text, err := files.Text(path, data)
	if err != nil {
		return err
	}
	return mergeSettings(flags, path, text)
}

// mergeSettings sets flags from the text of a settings file. It reports errors in the order of
// the lines.
func mergeSettings(flags *pflag.FlagSet, path string, data []byte) error {
	var settings map[string]any
	if err := tomlfile.Decode(path, data, &settings); err != nil {
		return onSyntax(err, data, names(flags))
	}
	lines := tomlfile.Lines(data)
	DropReloaded(settings)
	listeners := takeListeners(settings)

	var errs []error
	byLine := func(a, b string) int { return cmp.Or(lines[a]-lines[b], strings.Compare(a, b)) }
	for _, key := range slices.SortedFunc(maps.Keys(settings), byLine) {
		if err := mergeSetting(flags, path, key, settings[key]); err != nil {
			errs = append(errs, &tomlfile.Error{File: path, Line: lines[key], Err: err})
		}
	}
	errs = append(errs, mergeListeners(flags, path, lines, listeners)...)
	return errors.Join(errs...)
}

func mergeSetting(flags *pflag.FlagSet, path, key string, v any) error {
	f := flags.Lookup(key)
	if f == nil {
		return OnUnknown(hint.With(fmt.Errorf("unknown key %q", key), helpHint), key, names(flags), asKey)
	}
	switch v.(type) {
	case string, bool, int64:
	default:
		err := fmt.Errorf("%s: want a string, a number or a boolean", key)
		if _, isArray := v.([]any); isArray && strings.HasSuffix(key, "-addr") {
			return hint.With(err, "give one address; each further listener for clients is a table [[listener]]")
		}
		return OnUnknown(err, key, nil, asKey) // a table such as [log] is a guess, too
	}
	if f.Changed {
		return nil
	}
	if err := set(flags, key, ExpandDir(path, fmt.Sprint(v))); err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// Lookup returns a setting of the node whose configuration directory is dir, for commands that
// contact the node. It reads the environment, then the settings file, and returns "" if neither has
// the setting. It ignores an unreadable file, since the node may still be running with an earlier,
// valid version of the file.
func Lookup(getenv func(string) string, dir, flag string) string {
	if _, v := lookupEnv(getenv, flag); v != "" {
		return v
	}
	path := filepath.Join(dir, SettingsFile)
	data, err := files.ReadText(path)
	var settings map[string]any
	if err != nil || tomlfile.Decode(path, data, &settings) != nil {
		return ""
	}
	set, _ := settings[flag].(string)
	return ExpandDir(path, set)
}

const variablePrefix = "FOXMQ_"

// injected matches the variables that Kubernetes derives from the name of a service.
// For a service called foxmq these include FOXMQ_SERVICE_HOST, FOXMQ_PORT_1883_TCP_ADDR
// and FOXMQ_PORT=tcp://10.0.0.1:1883.
var injected = regexp.MustCompile(`^[^=]*_SERVICE_(HOST|PORT)|^[^=]*_PORT_\d+_(TCP|UDP|SCTP)|=(tcp|udp|sctp)://`)

// UnknownVariables returns an error for each environment variable that starts with FOXMQ_ but
// belongs to no known setting. The known settings are the flags and the flag names in others.
func UnknownVariables(flags *pflag.FlagSet, environ []string, others ...string) (errs []error) {
	known := append(names(flags), others...)
	read := []string{"LOG"} // package logging reads FOXMQ_LOG
	for _, flag := range known {
		read = append(read, strings.TrimPrefix(Variable(flag), variablePrefix))
	}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		typed, ours := strings.CutPrefix(name, variablePrefix)
		if ours && value != "" && !slices.Contains(read, typed) && !injected.MatchString(entry) {
			err := hint.With(errors.New(name+": nothing reads this variable"), helpHint)
			errs = append(errs, OnUnknown(err, typed, known, Variable))
		}
	}
	return errs
}

const helpHint = "foxmq run --help lists the settings"

func names(flags *pflag.FlagSet) (all []string) {
	flags.VisitAll(func(f *pflag.Flag) { all = append(all, f.Name) })
	return all
}
