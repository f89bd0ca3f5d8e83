package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Live is a setting that can be changed while the node runs.
type Live struct {
	Value           string `json:"value"`
	OutlivesRestart bool   `json:"outlives_restart" jsonschema:"it is the value that the node was started with"`
	AppliesTo       string `json:"applies_to" jsonschema:"a change: to all connections, or to new ones"`
	Help            string `json:"help"`
}

// ListLive returns such settings by name, of a resolved struct that began as a copy of started.
func ListLive(settings, started any) map[string]Live {
	all, before := map[string]Live{}, fields(started)
	for i, f := range fields(settings) {
		if to := f.tag.Get("live"); to != "" {
			all[f.name()] = Live{f.String(), f.String() == before[i].String(), to, f.tag.Get("help")}
		}
	}
	return all
}

// ChangeLive changes such settings of a resolved struct, and reports all that it cannot. No error repeats a value.
func ChangeLive(settings any, values map[string]string) error {
	var errs []error
	all := fields(settings)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		i := slices.IndexFunc(all, func(f *field) bool { return f.name() == name })
		switch {
		case i < 0:
			errs = append(errs, fmt.Errorf("unknown setting %.80q: GET /v1/settings lists the names", name))
		case all[i].tag.Get("live") == "":
			errs = append(errs, fmt.Errorf("%s cannot be changed while the node runs: set it in %s, and restart", name, SettingsFile))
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
