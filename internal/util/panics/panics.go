// Package panics turns a panic into an error that can be logged without revealing the data that the
// program was working on.
package panics

import (
	"fmt"
	"path"
	"runtime"
	"strings"
)

// maxFrames limits the calls in a stack.
const maxFrames = 64

// Error is a panic that was recovered.
type Error struct {
	Cause string // the panic's text, or the type of a value that is neither a string nor an error
	Place string // the file and line that panicked
	Stack string // in the format of the runtime, but without the arguments

	Functions []string // the names of the functions in Stack, the innermost first
}

func (e *Error) Error() string { return fmt.Sprintf("panic at %s: %s", e.Place, e.Cause) }

// Catch calls f, and returns its panic, or nil.
func Catch(f func()) (caught *Error) {
	defer func() {
		if value := recover(); value != nil {
			caught = Recovered(value)
		}
	}()

	f()
	return nil
}

// Recovered describes a value that recover has returned. The deferred function must call it directly.
func Recovered(value any) *Error {
	e := &Error{Cause: describe(value)}
	e.trace()
	return e
}

func describe(value any) string {
	switch value.(type) {
	case string, error:
		return fmt.Sprint(value)
	}
	return fmt.Sprintf("a value of type %T", value)
}

// trace describes the calls that have led to the panic.
func (e *Error) trace() {
	const own = 4 // runtime.Callers, trace, Recovered and the deferred function
	var callers [maxFrames]uintptr
	count := runtime.Callers(own, callers[:])
	frames := runtime.CallersFrames(callers[:count])

	var text strings.Builder
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasPrefix(strings.TrimPrefix(frame.Function, "internal/"), "runtime") {
			continue
		}

		if e.Place == "" {
			e.Place = fmt.Sprintf("%s:%d", path.Base(frame.File), frame.Line)
		}
		e.Functions = append(e.Functions, frame.Function)
		fmt.Fprintf(&text, "%s\n\t%s:%d\n", frame.Function, frame.File, frame.Line)
	}
	e.Stack = text.String()
}
