// Package config reads settings from flags, environment variables and foxmq.toml, in that order
// of precedence.
//
// A setting is a struct field with a tag such as `flag:"max-inflight"`. Further tags describe it:
//
//	short    the flag's one-letter form
//	group    the heading under which the help lists the flag
//	default  the default value
//	zero     the value used if a Go program leaves the field zero, where that is not the default
//	from, to the bounds of a number, a size or a time
//	is       the kind of value, such as "host:port"; the help shows it, and it selects the parser
//	or       a word that may stand in place of such a value, such as "off"
//	of       the allowed values, separated by commas
//	like     a sample value for the example foxmq.toml, if there is no default
//	live     the setting can change while the node runs, for "all" connections or for "new" ones
//	needs    it has an effect only if one of these settings, separated by commas, is on
//	unless   it has no effect if this setting is on
//	only     "member": a follower ignores it
//	help     the flag's help text
//
// The zero value of a field means its default. To get the value 0 where the default is not 0, a
// program sets the field to Off.
package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/spf13/pflag"
)

// DefaultDir is the default configuration directory.
const DefaultDir = "foxmq.d"

// The names of the files in a configuration directory.
const (
	SettingsFile    = "foxmq.toml"
	AddressBookFile = "address-book.toml"
	UsersFile       = "users.toml"
	TokensFile      = "tokens.toml"
	PermissionsFile = "permissions.toml"
	TrustFile       = "trust.toml"
	MemberFile      = "MEMBER" // from foxmq setup: the node must not begin to run alone
)

// SourcesKey is the key of the tables in SettingsFile that describe user sources. This package
// skips them; users/sources reads them.
const SourcesKey = "source"

// LimitsKey is the key of the table in SettingsFile that has the limits of the cluster. This package
// skips it; node/capacity reads it.
const LimitsKey = "limits"

// TakeLimits removes the table of limits from a decoded SettingsFile, and returns it. Any other
// value of that key stays, since it is the setting of the same name.
func TakeLimits(settings map[string]any) map[string]any {
	table, ok := settings[LimitsKey].(map[string]any)
	if ok {
		delete(settings, LimitsKey)
	}
	return table
}

// ExpiryKey is the setting whose value in SettingsFile is reloaded. This package skips it there;
// broker/expiry reads it.
const ExpiryKey = "message-expiry"

// DropReloaded removes from a decoded SettingsFile all that a node reloads without a restart.
func DropReloaded(settings map[string]any) {
	delete(settings, SourcesKey)
	delete(settings, ExpiryKey)
	TakeLimits(settings)
}

// Off is stored in place of the number, size or time 0 in a field whose default is not 0, because a
// zero field selects the default.
const Off = -1

// Bind sets all settings of a struct to their defaults; the argument into is a pointer to that
// struct. Bind adds a flag for each named setting, or for all settings if no names are given.
func Bind(flags *pflag.FlagSet, into any, names ...string) {
	flags.SortFlags = false
	for _, f := range fields(into) {
		f.reset(f.tag.Get("default"))
		if len(names) > 0 && !slices.Contains(names, f.name()) {
			continue
		}
		flag := flags.VarPF(f, f.name(), f.tag.Get("short"), f.tag.Get("help"))
		if f.value.Kind() == reflect.Bool {
			flag.NoOptDefVal = "true"
		}
	}
}

// Group returns the heading under which the help lists a flag, or "" if it has none.
func Group(flag *pflag.Flag) string {
	if f, ok := flag.Value.(*field); ok {
		return f.tag.Get("group")
	}
	return ""
}

// Resolve replaces each zero setting by its default, and Off by 0. An error names the field whose
// value is invalid.
func Resolve(settings any) error {
	for _, f := range fields(settings) {
		if f.value.IsZero() {
			def, other := f.tag.Lookup("zero")
			if !other {
				def = f.tag.Get("default")
			}
			f.reset(def)
		} else if _, err := f.parse(f.String()); err != nil { // check a value that a Go program has set directly
			return fmt.Errorf("%s: %w", f.field, err)
		}
		if f.isOff() {
			f.value.SetZero()
		}
	}
	return nil
}

// fields returns the settings of a struct, in the order of their declaration.
func fields(of any) (all []*field) {
	var listeners reflect.Value
	for t, value := range reflect.ValueOf(of).Elem().Fields() {
		if t.Tag.Get("tables") == ListenersKey {
			listeners = value
		}
		if t.Tag.Get("flag") != "" {
			all = append(all, &field{value: value, field: t.Name, tag: t.Tag})
		}
	}

	for _, f := range all {
		f.listeners = listeners
	}
	return all
}

// Live is a setting that can be changed while the node runs.
type Live struct {
	Value           string `json:"value"`
	OutlivesRestart bool   `json:"outlives_restart" jsonschema:"a restart keeps this value, because the node was started with it"`
	AppliesTo       string `json:"applies_to" jsonschema:"whether a change applies to all connections, or only to new ones"`
	Help            string `json:"help"`
}

// ListLive returns the live settings by name. Both arguments point to structs that Resolve has
// completed: the first has the current values, and the second the values at the node's start.
func ListLive(settings, started any) map[string]Live {
	all, before := map[string]Live{}, fields(started)
	for i, f := range fields(settings) {
		if to := f.tag.Get("live"); to != "" {
			all[f.name()] = Live{f.String(), f.String() == before[i].String(), to, f.tag.Get("help")}
		}
	}
	return all
}

// ChangeLive changes live settings in a struct that Resolve has completed. It returns an error for
// every setting that it cannot change. Errors never quote a value, which may be a secret.
func ChangeLive(settings any, values map[string]string) error {
	var errs []error
	all := fields(settings)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		i := slices.IndexFunc(all, func(f *field) bool { return f.name() == name })
		switch {
		case i < 0:
			errs = append(errs, fmt.Errorf("unknown setting %.80q: GET /v1/settings lists the names", name))
		case all[i].tag.Get("live") == "":
			errs = append(errs,
				fmt.Errorf("%s cannot be changed while the node runs: set it in %s, and restart", name, SettingsFile))
		default:
			if err := all[i].Set(values[name]); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", name, err))
			} else if all[i].isOff() {
				all[i].value.SetZero()
			}
		}
	}
	return errors.Join(errs...)
}
