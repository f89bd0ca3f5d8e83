package broker

import (
	"reflect"
	"testing"
)

// One more word would cost each connection 256 bytes.
func TestAClientFitsItsSizeClass(t *testing.T) {
	const class, header = 1536, 8 // of Go's allocator
	if size := reflect.TypeFor[client]().Size(); size+header > class {
		t.Errorf("a client takes %d bytes, want at most %d", size, class-header)
	}
}
