package config

import (
	"math"
	"reflect"
	"time"
)

// field is one setting, and serves as the value of its flag. It implements pflag.Value.
type field struct {
	value reflect.Value
	field string // the Go name of the field
	tag   reflect.StructTag

	listeners reflect.Value // the struct's slice for ListenersKey; invalid if it has none
}

func (f *field) name() string { return f.tag.Get("flag") }

// Set parses and checks a value as a user types it, and stores it.
func (f *field) Set(s string) error {
	v, err := f.parse(s)
	if err != nil {
		return onValue(err, f.name(), s)
	}
	f.value.Set(reflect.ValueOf(v).Convert(f.value.Type()))
	if f.value.IsZero() && f.hasOff() {
		f.value.SetInt(Off)
	}
	return nil
}

// reset sets the field to s, which is the text of a struct tag such as "default". An empty text
// means the zero value.
func (f *field) reset(s string) {
	f.value.SetZero()
	if s == "" {
		return
	}
	if err := f.Set(s); err != nil {
		panic("default of --" + f.name() + ": " + err.Error())
	}
}

// parse reads a value of the field's type.
func (f *field) parse(s string) (any, error) {
	switch f.value.Interface().(type) {
	case bool:
		return parseBool(s)
	case time.Duration:
		return ParseTime(s, time.Duration(f.bound("from", parseDuration)), time.Duration(f.bound("to", parseDuration)))
	case int64:
		return ParseSizeWithin(s, f.bound("from", ParseSize), f.bound("to", ParseSize))
	case int:
		if f.Type() == "bytes" {
			most := min(f.bound("to", ParseSize), math.MaxInt) // int may have only 32 bits
			return ParseSizeWithin(s, f.bound("from", ParseSize), most)
		}
		return parseNumber(s, f.bound("from", ParseSize), f.bound("to", ParseSize))
	}
	if choices := f.tag.Get("of"); choices != "" {
		return parseChoice(s, SplitList(choices))
	}
	parse, known := kinds[f.Type()]
	if word, ok := f.tag.Lookup("or"); !known || ok && s == word {
		return s, nil
	}
	return parse(s)
}

// String returns the value in the form that Set takes.
func (f *field) String() string {
	if f.isOff() {
		return "0"
	}
	switch v := f.value.Interface().(type) {
	case time.Duration:
		return formatDuration(v)
	case int64:
		return FormatSize(v)
	case int:
		if f.Type() == "bytes" {
			return FormatSize(int64(v))
		}
	}
	return formatValue(f.value)
}

// Type returns the placeholder for the value in the help text.
func (f *field) Type() string {
	if kind := f.tag.Get("is"); kind != "" {
		return kind
	}
	switch f.value.Interface().(type) {
	case bool:
		return "bool"
	case time.Duration:
		return "time"
	case int:
		return "number"
	}
	return "text"
}

// hasOff reports whether the field is a number whose default is not 0. A zero field selects the
// default, so a user's 0 is stored as Off.
func (f *field) hasOff() bool {
	def := f.tag.Get("default")
	return f.value.CanInt() && def != "" && def != "0"
}

func (f *field) isOff() bool { return f.hasOff() && f.value.Int() == Off }

// bound reads the field's lowest or highest allowed value from its struct tag.
func (f *field) bound(name string, parse func(string) (int64, error)) int64 {
	n, err := parse(f.tag.Get(name))
	if err != nil {
		panic("tag " + name + " of --" + f.name() + ": " + err.Error())
	}
	return n
}
