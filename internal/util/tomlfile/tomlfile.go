// Package tomlfile reads TOML files strictly: unknown keys are errors, and every error names file
// and line.
//
// Decoding takes time linear in the size of a file. go-toml's decoder compares each key with all
// earlier ones, so this package uses only its parser and its conversion of single values, and has
// its own tree (tree.go) and decoder (decode.go).
package tomlfile

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// Error is an error in a file, with the file's name and the line.
type Error struct {
	File string
	Line int // 1-based; 0: not about one line
	Err  error
}

// Error returns "file:line: error".
func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %v", e.File, e.Err)
	}
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

// Unwrap returns the error without file and line.
func (e *Error) Unwrap() error { return e.Err }

// maxUnknown limits the unknown keys that an error names.
const maxUnknown = 20

// Decode decodes the content of a file into v, which is a pointer. Its errors are of type *Error,
// one for each unknown key.
func Decode(file string, data []byte, v any) error {
	unknown, err := decode(file, data, v)
	if err != nil {
		return err
	}
	slices.SortStableFunc(unknown, func(a, b *node) int { return a.line - b.line })
	var errs []error
	for _, n := range unknown[:min(len(unknown), maxUnknown)] {
		errs = append(errs, &Error{File: file, Line: n.line, Err: fmt.Errorf("unknown key %q", n.key())})
	}
	if more := len(unknown) - maxUnknown; more > 0 {
		errs = append(errs, &Error{File: file, Err: fmt.Errorf("%d more keys are unknown", more)})
	}
	return errors.Join(errs...)
}

// DecodeKnown decodes the content of a file into v, and ignores unknown keys.
func DecodeKnown(file string, data []byte, v any) error {
	_, err := decode(file, data, v)
	return err
}

func decode(file string, data []byte, v any) (unknown []*node, err error) {
	root, err := parse(file, data)
	if err != nil {
		return nil, err
	}
	d := decoder{file: file, fields: map[reflect.Type]map[string][]int{}}
	err = d.store(root, reflect.ValueOf(v).Elem())
	return d.unknown, err
}
