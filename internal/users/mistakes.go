package users

import (
	"errors"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// mistakes collects what is wrong with a file, the first mostNamed.
type mistakes struct {
	path  string
	data  []byte
	lines map[string]int // nil until the first mistake
	errs  []*tomlfile.Error
}

// add adds an error with the file and the line of the key, or of what contains the key if that is missing.
func (m *mistakes) add(key string, err error) {
	if len(m.errs) == mostNamed {
		return
	}
	if m.lines == nil {
		m.lines = tomlfile.Lines(m.data)
	}
	for m.lines[key] == 0 && strings.Contains(key, ".") {
		key = key[:strings.LastIndexByte(key, '.')]
	}
	m.errs = append(m.errs, &tomlfile.Error{File: m.path, Line: m.lines[key], Err: err})
}

// err returns all errors as one, by line, or nil.
func (m *mistakes) err() error {
	slices.SortStableFunc(m.errs, func(a, b *tomlfile.Error) int { return a.Line - b.Line })
	all := make([]error, len(m.errs))
	for i, err := range m.errs {
		all[i] = err
	}
	return errors.Join(all...)
}
