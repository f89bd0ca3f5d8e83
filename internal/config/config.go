// Package config gives settings their values: by a flag, a variable of the environment or a line of foxmq.toml, in that order
// of precedence.
//
// A setting is a field of a struct with a tag `flag:"max-inflight"`. Other tags say the rest of it:
//
//	short    the flag's one-letter form
//	default  its value if nobody says otherwise
//	zero     what it is in a program that leaves the field zero, if that is another value than the default
//	from, to the bounds of a number, a size or a time
//	is       what kind of text it is: see kinds
//	of       the texts that it may be
//	like     a value for the example of foxmq.toml, where there is no default
//	live     it can be changed while the node runs, for "all" connections or for "new" ones
//	help     what the command line says about it
//
// The zero value of a field stands for its default. Where the value 0 means something else than the default, the field has Off
// for it.
package config

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/spf13/pflag"
)

// DefaultDir is the configuration directory of who names none.
const DefaultDir = "foxmq.d"

// The names of the files in a configuration directory.
const (
	SettingsFile    = "foxmq.toml"
	AddressBookFile = "address-book.toml"
	UsersFile       = "users.toml"
	TokensFile      = "tokens.toml"
	PermissionsFile = "permissions.toml"
)

// SourcesKey is the key of the tables in SettingsFile that are no settings: internal/users/sources reads them.
const SourcesKey = "source"

// Off is the number, size or time 0 in a field whose zero value stands for another default.
const Off = -1

// Bind gives each setting of the struct that into points to its default, and adds a flag for it to flags: all of them, or those
// that are named.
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

// Resolve puts the default in the place of each setting that is zero, and 0 in that of Off. An error names the field whose value
// is out of its bounds.
func Resolve(settings any) error {
	for _, f := range fields(settings) {
		if f.value.IsZero() {
			def, other := f.tag.Lookup("zero")
			if !other {
				def = f.tag.Get("default")
			}
			f.reset(def)
		} else if _, err := f.parse(f.String()); err != nil { // a program may have put anything there
			return fmt.Errorf("%s: %w", f.field, err)
		}
		if f.isOff() {
			f.value.SetZero()
		}
	}
	return nil
}

// fields returns the settings of a struct, in its order.
func fields(of any) (all []*field) {
	v := reflect.ValueOf(of).Elem()
	for i := range v.NumField() {
		if t := v.Type().Field(i); t.Tag.Get("flag") != "" {
			all = append(all, &field{value: v.Field(i), field: t.Name, tag: t.Tag})
		}
	}
	return all
}
