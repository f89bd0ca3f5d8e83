package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// ListenersKey is the key of the tables in SettingsFile that describe listeners. They go into the
// slice with the tag `tables:"listener"`, whose elements have tags like any struct of settings.
const ListenersKey = "listener"

var listenerName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)

// IsListenerName reports whether a listener may have this name. Names go into logs, metrics and
// access rules, so they are plain.
func IsListenerName(name string) bool { return listenerName.MatchString(name) }

// listenersOf returns the slice for the tables, in the struct that the flags are bound to. It is
// invalid if there is none.
func listenersOf(flags *pflag.FlagSet) (list reflect.Value) {
	flags.VisitAll(func(flag *pflag.Flag) {
		if f, ok := flag.Value.(*field); ok && f.listeners.IsValid() {
			list = f.listeners
		}
	})
	return list
}

// Listeners returns the values of the [[listener]] tables that Merge has read, each by key, in the form
// that a flag takes.
func Listeners(flags *pflag.FlagSet) (all []map[string]string) {
	list := listenersOf(flags)
	for i := 0; list.IsValid() && i < list.Len(); i++ {
		values := map[string]string{}
		for _, f := range fields(list.Index(i).Addr().Interface()) {
			values[f.name()] = f.String()
		}
		all = append(all, values)
	}
	return all
}

// listenerFiles returns the files that the node's [[listener]] tables name.
func (n Node) listenerFiles() (paths []string) {
	list := fields(n.Settings)[0].listeners
	for i := 0; list.IsValid() && i < list.Len(); i++ {
		for _, f := range fields(list.Index(i).Addr().Interface()) {
			if f.Type() == "files" {
				paths = append(paths, f.value.Interface().([]string)...)
			} else if f.Type() == "file" && f.String() != "" {
				paths = append(paths, f.String())
			}
		}
	}
	return paths
}

// takeListeners removes the [[listener]] tables from a decoded SettingsFile, and returns them. Any
// other value of that key stays, and is a mistake.
func takeListeners(settings map[string]any) (tables []map[string]any) {
	list, _ := settings[ListenersKey].([]any)
	for _, element := range list {
		table, ok := element.(map[string]any)
		if !ok {
			return nil
		}
		tables = append(tables, table)
	}

	if list != nil {
		delete(settings, ListenersKey)
	}
	return tables
}

// mergeListeners stores the valid tables of a settings file, and returns the mistakes in the others.
func mergeListeners(flags *pflag.FlagSet, path string, lines map[string]int, tables []map[string]any) (errs []error) {
	list := listenersOf(flags)
	if !list.IsValid() {
		return nil
	}

	list.SetZero()
	for i, table := range tables {
		place := fmt.Sprintf("%s[%d]", ListenersKey, i)
		line := func(key string) int { return cmp.Or(lines[place+"."+key], lines[place], lines[ListenersKey]) }
		before := len(errs)
		fail := func(key string, err error) {
			errs = append(errs, &tomlfile.Error{File: path, Line: line(key), Err: fmt.Errorf("[[listener]]: %w", err)})
		}

		element := reflect.New(list.Type().Elem())
		own := fields(element.Interface())
		byLine := func(a, b string) int { return cmp.Or(line(a)-line(b), strings.Compare(a, b)) }
		for _, key := range slices.SortedFunc(maps.Keys(table), byLine) {
			if err := mergeKey(own, flags, path, key, table[key]); err != nil {
				fail(key, err)
			}
		}
		if len(errs) > before {
			continue
		}

		if err := element.Interface().(interface{ Validate() error }).Validate(); err != nil {
			fail("", err)
			continue
		}
		list.Set(reflect.Append(list, element.Elem()))
	}
	return errs
}

// mergeKey sets one of a table's own fields. The flags are those of the node.
func mergeKey(own []*field, flags *pflag.FlagSet, path, key string, value any) error {
	var keys []string
	for _, f := range own {
		if f.name() != key {
			keys = append(keys, f.name())
		} else if err := f.setFromTable(path, value); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		} else {
			return nil
		}
	}

	err := fmt.Errorf("unknown key %q", key)
	if flags.Lookup(key) != nil {
		return hint.With(err, "that is a setting of the whole node; move it above the first table")
	}
	return hint.OnTypo(hint.With(err, "its keys are %s", strings.Join(keys, ", ")), "", key, keys)
}

// setFromTable sets a field to a decoded value. That may be an array, if the field is a list.
func (f *field) setFromTable(path string, value any) error {
	values, isArray := value.([]any)
	if !isArray || f.value.Kind() != reflect.Slice {
		values = []any{value}
	}

	var texts []string
	for _, v := range values {
		switch v.(type) {
		case string, bool, int64:
			texts = append(texts, ExpandDir(path, fmt.Sprint(v)))
		default:
			return errors.New("want a string, a number or a boolean")
		}
	}

	if f.Type() == "files" { // a path may contain commas
		f.value.Set(reflect.ValueOf(texts))
		return nil
	}
	return f.Set(strings.Join(texts, ","))
}
