// Package inside lets tests reach the parts of a node that they have started as users do, from
// foxmq.Options. The public API offers no way to them.
package inside

import (
	"reflect"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/server"
	"github.com/foxmq/foxmq/test/kit"
)

// Server returns the server behind the public API.
func Server(s *foxmq.Server) *server.Server {
	field := reflect.ValueOf(s).Elem().FieldByName("inner")
	return reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).Interface().(*server.Server)
}

// Instance waits until a node runs, and returns its present parts.
func Instance(t testing.TB, s *foxmq.Server) *server.Instance {
	t.Helper()
	i, err := Server(s).Running(kit.Context(t))
	kit.Must(t, err)
	return i
}
