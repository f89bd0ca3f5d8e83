package apiclient

import (
	"errors"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
)

// IsNotFound reports whether a node has answered that it lacks what was asked for. An older node
// answers so for a route that it does not have.
func IsNotFound(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return ok && refused.Status == http.StatusNotFound
}
