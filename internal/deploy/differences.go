package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// entriesOf returns the top level of a TOML file. A file that does not parse has no entries.
func entriesOf(text []byte) map[string]any {
	entries := map[string]any{}
	_ = tomlfile.Decode("", bytes.TrimPrefix(text, []byte("\ufeff")), &entries) // the check reports it
	return entries
}

// differing returns the sorted keys whose values differ.
func differing[M ~map[string]V, V any](a, b M) []string {
	both := M{}
	maps.Copy(both, a)
	maps.Copy(both, b)
	maps.DeleteFunc(both, func(key string, _ V) bool { return reflect.DeepEqual(a[key], b[key]) })
	return slices.Sorted(maps.Keys(both))
}

// changedSettings returns the settings that differ, without those that a node reloads.
func changedSettings(before, after []byte) []string {
	a, b := entriesOf(before), entriesOf(after)
	config.DropReloaded(a)
	config.DropReloaded(b)
	return differing(a, b)
}

// flatten replaces each table by its entries, as "table.key".
func flatten(entries map[string]any) map[string]any {
	flat := map[string]any{}
	for name, value := range entries {
		table, isTable := value.(map[string]any)
		if !isTable {
			flat[name] = value
		}
		for key, value := range table {
			flat[name+"."+key] = value
		}
	}
	return flat
}

// hasEntries reports whether the differences between two versions of a file can be named.
func hasEntries(name string) bool {
	return slices.Contains(keptWhenGone, name) || name == config.TrustFile || name == config.SettingsFile
}

// namedEntries returns the users, tokens, rights or settings in a file.
func namedEntries(name string, text []byte) map[string]any {
	switch {
	case !hasEntries(name):
		return nil
	case name == config.TokensFile, name == config.SettingsFile:
		return entriesOf(text)
	}
	return flatten(entriesOf(text))
}

// outline has a digest of each of a file's named entries. It tells which ones differ, but no secret.
type outline map[string]string

func outlineOf(name string, text []byte) outline {
	digests := outline{}
	for key, value := range namedEntries(name, text) {
		encoded, _ := json.Marshal(value) // all of TOML has a form in JSON
		digests[key] = setup.Digest(encoded)
	}
	return digests
}

// revived says which tokens and rights may come back if a file gets its earlier content. It quotes
// no secret.
func revived(name string, earlier, now []byte) []string {
	if bytes.Equal(earlier, now) {
		return nil
	}
	return revivedOver(name, earlier, outlineOf(name, now))
}

// revivedOver is revived for a file that differs, and of which only the outline is known.
func revivedOver(name string, earlier []byte, now outline) (said []string) {
	sayf := func(format string, args ...any) { said = append(said, name+": "+fmt.Sprintf(format, args...)) }
	was := namedEntries(name, earlier)
	keys := differing(outlineOf(name, earlier), now)

	switch name {
	case tokenFile:
		sayf("the earlier admin token is valid again, and the newer one is not")
	case config.TokensFile:
		for _, key := range keys {
			if was[key] != nil {
				sayf("the earlier token %q is valid again", key)
			}
		}
	case config.UsersFile:
		for _, key := range keys {
			if user, isUser := strings.CutPrefix(key, "users."); !isUser {
				sayf("%s is as before", key)
			} else if was[key] != nil {
				sayf("the user %q has the earlier password and rights again", user)
			} else {
				sayf("the user %q is gone", user)
			}
		}
	case config.PermissionsFile, config.TrustFile:
		for _, key := range keys {
			rules, _ := json.Marshal(was[key]) // all of TOML has a form in JSON
			if was[key] == nil {
				sayf("%s no longer applies", key)
			} else {
				sayf("%s is %.1000s again", key, rules)
			}
		}
	case config.SettingsFile:
		if len(keys) > 0 {
			sayf("these settings are as before: %s", strings.Join(keys, ", "))
		}
	case tlsFile, setup.CAFile, config.MemberFile:
	default:
		if earlier != nil {
			sayf("any login, secret or certificate that its earlier content admits is valid again")
		}
	}
	return said
}
