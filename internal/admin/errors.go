package admin

import (
	"errors"
	"fmt"
	"net/http"
)

// Error is an error response. An error that wraps one is answered with its status and code, and any other error with 503.
type Error struct {
	Status    int    `json:"-"`
	Code      string `json:"code" jsonschema:"the kind of error, such as BAD_REQUEST"`
	Message   string `json:"message" jsonschema:"the cause and the remedy"`
	Released  string `json:"error,omitzero" jsonschema:"the message again, on the routes of the first release"`
	TokenFile string `json:"token_file,omitzero" jsonschema:"with 401 on loopback: where the node keeps its own token"`
}

func (e *Error) Error() string { return e.Message }

// ErrLevel means that the cluster's machine level is too low for a change.
var ErrLevel = refusal(http.StatusConflict, "LEVEL_TOO_LOW", "not possible yet")

func refusal(status int, code, format string, args ...any) error {
	return &Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) error {
	return refusal(http.StatusBadRequest, "BAD_REQUEST", format, args...)
}

func notFound(format string, args ...any) error {
	return refusal(http.StatusNotFound, "NOT_FOUND", format, args...)
}

func conflict(format string, args ...any) error {
	return refusal(http.StatusConflict, "CONFLICT", format, args...)
}

// describe returns the response for an error.
func describe(err error) *Error {
	answer := Error{Status: http.StatusServiceUnavailable, Code: "SERVICE_UNAVAILABLE"}
	if known, ok := errors.AsType[*Error](err); ok {
		answer = *known
	}
	answer.Message = err.Error()
	return &answer
}

// refuse writes an error response. With released it repeats the message under the key "error", as the first release did.
func refuse(w http.ResponseWriter, err error, released bool) {
	answer := describe(err)
	if released {
		answer.Released = answer.Message
	}
	_ = writeJSON(w, answer.Status, answer) // an Error can always be encoded
}
