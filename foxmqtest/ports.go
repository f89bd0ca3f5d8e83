package foxmqtest

import (
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/util/ports"
)

// reserve returns n loopback addresses that stay with the test, also while its nodes are stopped. It
// returns nil if other test processes have reserved all ports. The system's choice must then do.
func reserve(t testing.TB, n int, network string) []string {
	reserved, err := ports.Reserve(n, network)
	if err != nil {
		t.Logf("foxmqtest: %v, so another socket may take the port of a stopped node", err)
		return nil
	}
	t.Cleanup(func() { ports.Release(reserved...) })

	var addrs []string
	for _, port := range reserved {
		addrs = append(addrs, ports.Loopback(port))
	}
	return addrs
}

// reserveMembers writes keys and an address book with reserved ports into dir. Without such ports, it
// leaves that to foxmq.LocalCluster.
func reserveMembers(t testing.TB, dir string, n int) error {
	addrs := reserve(t, n, "udp")
	if addrs == nil {
		return nil
	}

	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		return err
	}
	return addressbook.Write(dir, book, keys, false)
}

// reserveListener returns an address for MQTT clients, or "" for the system's choice.
func reserveListener(t testing.TB) string {
	if addrs := reserve(t, 1, "tcp"); addrs != nil {
		return addrs[0]
	}
	return ""
}
