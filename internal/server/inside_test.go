package server_test

import (
	"reflect"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/server"
	"github.com/foxmq/foxmq/test/kit"
)

// inside returns the server behind the public API. The tests of running nodes start them as users
// do, from foxmq.Options, and the API offers no way to their parts.
func inside(s *foxmq.Server) *server.Server {
	field := reflect.ValueOf(s).Elem().FieldByName("inner")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface().(*server.Server)
}

// readyInstance waits until a node is ready, and returns its parts.
func readyInstance(t *testing.T, s *foxmq.Server) *server.Instance {
	t.Helper()
	kit.Must(t, s.Ready(kit.Context(t)))

	i, err := inside(s).Running(kit.Context(t))
	kit.Must(t, err)
	return i
}
