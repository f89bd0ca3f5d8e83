package kit

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/util/ports"
)

// FreePorts returns n unused loopback ports. The network is "tcp" or "udp". No other test gets them
// before this one ends, so a server can stop and start again on its port.
func FreePorts(t testing.TB, n int, network string) []int {
	t.Helper()
	reserved, err := ports.Reserve(n, network)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ports.Release(reserved...) })
	return slices.Clone(reserved)
}

// FreeAddr returns a loopback address with an unused port.
func FreeAddr(t testing.TB, network string) string {
	t.Helper()
	return Loopback(FreePorts(t, 1, network)[0])
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return ports.Loopback(port) }
