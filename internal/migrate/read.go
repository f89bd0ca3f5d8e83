package migrate

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/foxmq/foxmq/internal/util/files"
)

// option is a line of mosquitto.conf. Its label has the file, the line and the name, but not the
// value, which may be a secret.
type option struct{ label, name, value string }

// section has the options of a listener, a bridge or the whole broker. Translating an option
// removes it, so that none is overlooked.
type section []option

// take removes an option under all its names, and returns its last line, or the zero option.
func (s *section) take(names ...string) (last option) {
	*s = slices.DeleteFunc(*s, func(o option) bool {
		if slices.Contains(names, o.name) {
			last = o
		}
		return last == o
	})
	return last
}

// findInForce returns an option whose NAME=VALUE matches and that no later line overrides, or the
// zero option.
func (s *section) findInForce(matches func(string) bool) option {
	seen := map[string]bool{}
	for _, o := range slices.Backward(*s) {
		name := strings.Replace(o.name, "maximum_qos", "max_qos", 1)
		if !seen[name] && matches(name+"="+o.value) {
			return o
		}
		seen[name] = true
	}
	return option{}
}

// read sorts a file's options into sections. As in Mosquitto, each file begins at the default
// listener, and includes do not nest.
func (t *translation) read(path string, included bool) error {
	text, err := files.ReadText(path)
	listener, bridge := &t.unnamed, &t.global
	ambiguous := false // the default listener was named below another one
	for i, line := range strings.Split(string(text), "\n") {
		if strings.Contains(strings.TrimSpace(line), "\r") { // a comment would hide the options after it
			return cmp.Or(err, fmt.Errorf("%s:%d: a line ends with CR alone; save the file with LF or CRLF", path, i+1))
		}
		words := strings.Fields(line)
		if err != nil || len(words) == 0 || words[0][0] == '#' {
			continue
		}
		o := option{label: fmt.Sprintf("%s:%d: %.40s", path, i+1, words[0]), name: words[0]}
		o.value = strings.TrimSpace(strings.Replace(line, o.name, "", 1))
		if isSwitch(o.name) && len(words) > 1 {
			o.value = switches[words[1]]
		} else if !isText(o.name) {
			o.value, _, _ = strings.Cut(strings.Join(words[1:], " "), " #")
		}
		switch {
		case o.value == "":
			err = fmt.Errorf("%s:%d: want an option, a space and its value; a switch is true or false", path, i+1)
		case o.name == "include_dir" && !included:
			err = t.include(o)
		case o.name == "per_listener_settings":
			t.perListener = o.value == "true"
		case o.name == "listener":
			listener, ambiguous = &section{o}, false
			t.listeners = append(t.listeners, listener)
		case o.name == "connection":
			bridge = &section{o}
			t.bridges = append(t.bridges, bridge)
		case o.name == "port", o.name == "bind_address":
			t.unnamed = append(t.unnamed, o)
			ambiguous = listener != &t.unnamed
		case ofListener(o.name), ofLogin(o.name) && t.perListener:
			t.want(!ambiguous, o,
				"Mosquitto 2.0 and 2.1 give it to different listeners; move port and bind_address above all listeners")
			*listener = append(*listener, o)
		case ofBridge(o.name):
			*bridge = append(*bridge, o)
		default:
			t.global = append(t.global, o)
		}
	}
	return err
}

// include reads a directory's files in Mosquitto's order: A, a, B, b.
func (t *translation) include(dir option) error {
	entries, err := os.ReadDir(dir.value)
	if err != nil {
		return fmt.Errorf("%s: %w", dir.label, err)
	}
	byLetter := func(a, b rune) int { return cmp.Or(int(unicode.ToUpper(a)-unicode.ToUpper(b)), int(a-b)) }
	slices.SortFunc(entries, func(a, b os.DirEntry) int {
		return slices.CompareFunc([]rune(a.Name()), []rune(b.Name()), byLetter)
	})
	for _, e := range entries {
		if err == nil && e.Name() != ".conf" && filepath.Ext(e.Name()) == ".conf" {
			err = t.read(filepath.Join(dir.value, e.Name()), true)
		}
	}
	return err
}
