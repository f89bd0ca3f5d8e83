// Package hint attaches advice to an error: what the user can do about it.
package hint

import (
	"errors"
	"fmt"
)

type hinted struct {
	error
	hint string
}

func (e *hinted) Unwrap() error { return e.error }

// Hint returns what to do about the error.
func (e *hinted) Hint() string { return e.hint }

// With returns the error with a hint.
func With(err error, format string, args ...any) error {
	return &hinted{err, fmt.Sprintf(format, args...)}
}

// Of returns the hint of an error, "" if it has none.
func Of(err error) string {
	type hinted interface {
		error
		Hint() string
	}
	if e, ok := errors.AsType[hinted](err); ok {
		return e.Hint()
	}
	return ""
}
