package apiclient

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
)

// IsNotFound reports whether a node has answered that it lacks what was asked for. An older node
// answers so for a route that it does not have.
func IsNotFound(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return ok && refused.Status == http.StatusNotFound
}

// IsUnknownField reports whether a node has refused a request for that field of its body, as an older
// node does. The empty name stands for any field. Released nodes say so only in the error's text.
func IsUnknownField(err error, name string) bool {
	text := "unknown field"
	if name != "" {
		text += " " + strconv.Quote(name)
	}
	return err != nil && strings.Contains(err.Error(), text)
}
