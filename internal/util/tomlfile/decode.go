package tomlfile

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// decoder stores a parsed document in Go values by go-toml's rules. It supports structs, maps with
// string keys, slices, pointers and the type any.
type decoder struct {
	file    string
	fields  map[reflect.Type]map[string][]int // for each struct type, the field indexes by key in lower case
	unknown []*node
}

// store stores a node in v, which is addressable.
func (d *decoder) store(n *node, v reflect.Value) error {
	if v.Kind() == reflect.Struct {
		if l, ok := v.Addr().Interface().(locator); ok {
			v = reflect.ValueOf(l.locate(n.line)).Elem()
		}
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return d.store(n, v.Elem())
	case !n.isTable() && !n.isArray():
		return d.storeSingle(n, v)
	case kind == reflect.Interface:
		return d.storeAny(n, v)
	case kind == reflect.Struct && n.isTable():
		return d.storeStruct(n, v)
	case kind == reflect.Map && n.isTable():
		return d.storeMap(n, v)
	case kind == reflect.Slice && n.isArray():
		return d.storeSlice(n.children, v)
	case kind == reflect.Slice && n.kind == unstable.Table && v.Len() > 0:
		// Field names ignore case, so [A.b] continues [[a]].
		return d.store(n, v.Index(v.Len()-1))
	case kind == reflect.Slice && n.kind == unstable.Table:
		// A table [a] is accepted as an array [[a]] with one element.
		return d.storeSlice([]*node{n}, v)
	case n.kind == unstable.ArrayTable:
		return d.fail(n, fmt.Errorf("cannot store an array table in a %s", kind))
	case n.kind == unstable.Table && n.origin != dottedKey:
		return d.fail(n, fmt.Errorf("cannot store a table in a %s", kind))
	case n.isTable():
		return d.wrongType(n, "table")
	}
	return d.wrongType(n, "array")
}

// storeSingle stores a value that is neither a table nor an array. Except for strings, go-toml
// converts it, from a document with one key.
func (d *decoder) storeSingle(n *node, v reflect.Value) error {
	if n.kind == unstable.String && v.Kind() == reflect.String {
		v.SetString(string(n.text))
		return nil
	}
	const key = "v"
	document := reflect.New(reflect.MapOf(reflect.TypeFor[string](), v.Type()))
	if err := toml.Unmarshal(append([]byte(key+"="), n.raw...), document.Interface()); err != nil {
		text := strings.TrimPrefix(err.Error(), "toml: ")

		// The rest names a Go type, which means nothing to users.
		if rest, ok := strings.CutPrefix(text, "cannot decode TOML "); ok {
			kind, _, _ := strings.Cut(rest, " into ")
			return d.wrongType(n, kind)
		}
		return d.fail(n, errors.New(text))
	}
	v.Set(document.Elem().MapIndex(reflect.ValueOf(key)))
	return nil
}

func (d *decoder) storeAny(n *node, v reflect.Value) error {
	value := reflect.ValueOf(new(map[string]any)).Elem()
	if earlier := v.Elem(); n.isArray() {
		value = reflect.ValueOf(new([]any)).Elem()
	} else if n.kind == unstable.Table && (earlier.Kind() == reflect.Map || earlier.Kind() == reflect.Slice) {
		value = reflect.New(earlier.Type()).Elem() // continue what the key has filled in another spelling
		value.Set(earlier)
	}
	err := d.store(n, value)
	v.Set(value)
	return err
}

func (d *decoder) storeSlice(elements []*node, v reflect.Value) error {
	v.Set(reflect.MakeSlice(v.Type(), len(elements), len(elements)))
	for i, n := range elements {
		if err := d.store(n, v.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) storeMap(table *node, v reflect.Value) error {
	if v.IsNil() {
		v.Set(reflect.MakeMapWithSize(v.Type(), len(table.children)))
	}
	key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for _, n := range table.children {
		key.SetString(n.name)
		value.SetZero()

		// Field names ignore case, so [users.a] and [Users.a] fill one value.
		if earlier := v.MapIndex(key); earlier.IsValid() {
			value.Set(earlier)
		}
		if err := d.store(n, value); err != nil {
			return err
		}
		v.SetMapIndex(key, value)
	}
	return nil
}

// storeStruct refuses a key's second spelling where it would replace a field with the tag spelling,
// or continue the wrong element.
func (d *decoder) storeStruct(table *node, v reflect.Value) error {
	fields, seen := d.fieldsOf(v.Type()), map[string]int{} // the line of each key, or of its last element
	for _, n := range table.children {
		index, known := fields[strings.ToLower(n.name)]
		if !known {
			d.noteUnknown(n)
			continue
		}
		field, last := v.FieldByIndex(index), seen[strings.ToLower(n.name)]
		if field.Kind() == reflect.Map && n.kind == unstable.Table && len(n.children) == 0 {
			continue // a table without keys leaves the map nil
		}
		if last > n.line || (last > 0 || !field.IsZero()) && v.Type().FieldByIndex(index).Tag.Get("spelling") == "one" {
			return d.fail(n, fmt.Errorf("%s is also written with other capitals; write it in one way", n.name))
		}
		seen[strings.ToLower(n.name)] = n.line
		if n.kind == unstable.ArrayTable {
			seen[strings.ToLower(n.name)] = n.children[len(n.children)-1].line
		}
		if err := d.store(n, field); err != nil {
			return err
		}
	}
	return nil
}

// fieldsOf returns the fields of a struct, including those of embedded structs without a tag.
func (d *decoder) fieldsOf(t reflect.Type) map[string][]int {
	if fields, ok := d.fields[t]; ok {
		return fields
	}
	fields := map[string][]int{}
	for f := range t.Fields() {
		switch tag, _, _ := strings.Cut(f.Tag.Get("toml"), ","); {
		case f.Anonymous && tag == "" && f.Type.Kind() == reflect.Struct:
			for key, index := range d.fieldsOf(f.Type) {
				if fields[key] == nil {
					fields[key] = append([]int{f.Index[0]}, index...)
				}
			}
		case f.IsExported() && tag != "-":
			fields[strings.ToLower(cmp.Or(tag, f.Name))] = f.Index
		}
	}
	d.fields[t] = fields
	return fields
}

// noteUnknown records an unknown key as it is written: for the line a.b = 1 it records a.b, not a.
func (d *decoder) noteUnknown(n *node) {
	if n.kind != unstable.Table || n.origin == ownHeader {
		d.unknown = append(d.unknown, n)
		return
	}
	for _, c := range n.children {
		d.noteUnknown(c)
	}
}

func (d *decoder) wrongType(n *node, kind string) error {
	return d.fail(n, fmt.Errorf("%q cannot be of the type %s", n.key(), kind))
}

func (d *decoder) fail(n *node, err error) error { return &Error{File: d.file, Line: n.line, Err: err} }
