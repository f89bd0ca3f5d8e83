// Package migrate translates Mosquitto's configuration; see docs/reference/import.md. Where FoxMQ
// cannot do the same, it allows less.
package migrate

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

// overlappingFilters is said of every configuration, since none shows which clients it serves.
const overlappingFilters = "overlapping filters of a client get one copy with all subscription identifiers, " +
	"which Node-RED drops in MQTT 5; there, choose the protocol MQTT V3.1.1"

type table = map[string]any

type translation struct {
	global, unnamed    section // unnamed is Mosquitto's default listener
	listeners, bridges []*section
	perListener        bool
	dir                string
	note               func(o option, difference string)
	settings           table   // foxmq.toml
	access             []table // the rules of users.toml
	files              []files.File
	errs               []error
}

// Mosquitto translates a mosquitto.conf into files for the directory dir, and calls tell for each
// difference. It writes nothing.
func Mosquitto(path, dir string, tell func(string)) ([]files.File, error) {
	t := &translation{dir: dir, settings: mosquittoDefaults()}
	t.note = func(o option, difference string) { tell(cmp.Or(o.label, path) + ": " + difference) }
	if err := t.read(path, false); err != nil {
		return nil, err
	}
	if err := t.checkPlugins(); err != nil {
		return nil, err
	}

	t.addListeners()
	t.addLimits()
	t.addQueueLimits()
	t.addBridges()
	if prefix := t.global.take("clientid_prefixes"); prefix.value != "" {
		t.want(!strings.Contains(prefix.value, "*"), prefix,
			"access rules cannot match a literal *; import a copy with another prefix")
		t.access = append(t.access, table{"action": "allow", "clients": []string{prefix.value + "*"}},
			table{"action": "deny"})
	}
	for _, s := range slices.Concat([]*section{&t.global, &t.unnamed}, t.listeners, t.bridges) {
		t.reportRest(s)
	}
	t.note(option{}, overlappingFilters)

	// By default, local users need no token for some routes.
	t.settings["admin-token-file"] = config.DirVariable + "/" + t.addFile("admin-token", []byte(rand.Text()))
	t.addFile(config.SettingsFile, t.encode(t.settings))
	t.addFile(config.UsersFile, t.encode(table{"access": t.access}))
	return t.files, errors.Join(t.errs...)
}

// mosquittoDefaults returns the settings for what Mosquitto does without any option.
func mosquittoDefaults() table {
	return table{
		"max-session-expiry": int64(math.MaxUint32),
		"max-keep-alive":     0,
		"denied-publish":     "drop",
		"denied-subscribe":   "ignore",
		"stall-dispatch":     "pass",
		"strict-text":        true,

		"mosquitto-statistics": true,
	}
}

// checkPlugins refuses a plugin whose job FoxMQ does in another way, and says how. Its options, and
// the differences of a broker without it, would only hide that advice.
func (t *translation) checkPlugins() error {
	for _, o := range t.global {
		for _, plugin := range plugins {
			if loadsPlugin(o.name) && plugin.matches(o.value) {
				return fmt.Errorf("%s: FoxMQ has no plugins; import a copy without this one and its options. %s",
					o.label, plugin.replacement)
			}
		}
	}
	return nil
}

// reportRest reports the options that nothing has translated. One that may keep somebody out fails
// the translation.
func (t *translation) reportRest(s *section) {
	difference := "no counterpart, so FoxMQ does not apply it"
	remedy := "FoxMQ could allow more without it; if you accept that, import a copy without this line"
	if s == &t.unnamed {
		difference = "ignored, since it follows no listener"
		remedy = "follows no listener; move it below the listener that it is meant for"
	}
	for _, o := range *s {
		if line := o.name + "=" + o.value; !asFoxMQ(line) {
			t.note(o, cmp.Or(consequences[line], difference))
			t.want(harmless(line), o, remedy)
		}
	}
}

// want fails the translation unless a condition holds.
func (t *translation) want(holds bool, o option, problem string) {
	if !holds {
		t.errs = append(t.errs, fmt.Errorf("%s: %s", o.label, problem))
	}
}

// addFile adds a file to the result, and returns its name without the directory.
func (t *translation) addFile(name string, data []byte) string {
	t.files = append(t.files, files.File{Path: filepath.Join(t.dir, name), Data: data, Mode: 0o600})
	return filepath.Base(name)
}

// abs makes a path independent of where the node is started. An empty path stays empty.
func abs(path string) string {
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		return absolute
	}
	return path
}

func (t *translation) encode(v table) []byte {
	text, err := toml.Marshal(present(v))
	if err != nil {
		t.errs = append(t.errs, err)
	}
	return append([]byte("# Imported from Mosquitto.\n"), text...)
}

// present removes the empty texts and lists from a table.
func present(v table) table {
	maps.DeleteFunc(v, func(_ string, value any) bool {
		list, isList := value.([]table)
		return value == "" || isList && len(list) == 0
	})
	return v
}
