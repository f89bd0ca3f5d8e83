// Package tomlfile reads TOML files strictly: unknown keys are errors, and every error names file and line.
package tomlfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// Error is an error in a file, with its place.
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

// Unwrap returns the error without its place.
func (e *Error) Unwrap() error { return e.Err }

// Decode decodes the content of a file into v. Its errors are of type *Error, one for each unknown key.
func Decode(file string, data []byte, v any) error {
	err := toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(v)
	if err == nil {
		return nil
	}
	if missing, ok := errors.AsType[*toml.StrictMissingError](err); ok && len(missing.Errors) > 0 {
		return unknownKeys(file, missing)
	}
	if at, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, column := at.Position()
		if text := lineOf(data, line); bytes.HasPrefix(text[min(column-1, len(text)):], []byte("\u00a0")) {
			return &Error{File: file, Line: line, Err: errNoBreakSpace}
		}
		return &Error{File: file, Line: line, Err: errors.New(describe(at))}
	}
	return &Error{File: file, Err: err}
}

// unknownKeys returns an error for each key, but not for those within an unknown table.
func unknownKeys(file string, missing *toml.StrictMissingError) error {
	var errs []error
	table := ""
	for i := range missing.Errors {
		key := strings.Join(missing.Errors[i].Key(), ".")
		if table != "" && strings.HasPrefix(key, table+".") {
			continue
		}
		table = key
		line, _ := missing.Errors[i].Position()
		errs = append(errs, &Error{File: file, Line: line, Err: fmt.Errorf("unknown key %q", key)})
	}
	return errors.Join(errs...)
}

// errNoBreakSpace reports an invisible mistake of word processors and web pages.
var errNoBreakSpace = errors.New("there is a non-breaking space; write an ordinary one")

// lineOf returns a line by its 1-based number.
func lineOf(data []byte, number int) []byte {
	for ; number > 1; number-- {
		_, data, _ = bytes.Cut(data, []byte{'\n'})
	}
	line, _, _ := bytes.Cut(data, []byte{'\n'})
	return line
}

// describe returns an error's message without the names of Go types.
func describe(err *toml.DecodeError) string {
	text := strings.TrimPrefix(err.Error(), "toml: ")
	if rest, ok := strings.CutPrefix(text, "cannot decode TOML "); ok {
		kind, _, _ := strings.Cut(rest, " ")
		return fmt.Sprintf("%q cannot be of the type %s", strings.Join(err.Key(), "."), kind)
	}
	return text
}
