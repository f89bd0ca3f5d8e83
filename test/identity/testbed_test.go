package identity

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/test/kit"
)

// testbed is a cluster of four machines.
type testbed struct {
	t        *testing.T
	machines []*machine
	founding string // the address book, as it was written first
}

// found starts a new cluster, and has it keep a message.
func found(t *testing.T) *testbed {
	t.Helper()
	s := &testbed{t: t}
	var addrs []string
	for range 4 {
		s.machines = append(s.machines, newMachine(t))
		addrs = append(addrs, s.machines[len(addrs)].cluster)
	}
	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range s.machines {
		if err := addressbook.Write(m.dir, book, keys, false); err != nil {
			t.Fatal(err)
		}
		for k := range keys {
			if k != i {
				remove(t, m.path(fmt.Sprintf("key_%d.pem", k)))
			}
		}
	}
	founding, err := os.ReadFile(s.machines[0].path("address-book.toml"))
	if err != nil {
		t.Fatal(err)
	}
	s.founding = string(founding)
	s.start()
	s.machines[0].keep("state", "kept")
	return s
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

// start starts all nodes and waits until they are ready, each with its number.
func (s *testbed) start() {
	s.t.Helper()
	for _, m := range s.machines {
		m.start()
	}
	for i, m := range s.machines {
		m.WaitReady()
		if got := m.status(); got.Member != i || got.Alone {
			s.t.Errorf("node %d says %+v", i, got)
		}
	}
}

func (s *testbed) stop() {
	s.t.Helper()
	for _, m := range s.machines {
		m.stop()
	}
}

// move gives a machine another address for the other nodes, which it listens on from its next
// start on.
func (s *testbed) move(machines ...int) {
	s.t.Helper()
	for _, i := range machines {
		s.machines[i].cluster = kit.FreeAddr(s.t, "udp")
	}
}

// book returns the address book as it was first, but for where the machines are now.
func (s *testbed) book() string {
	var addrs []string
	for _, m := range s.machines {
		addrs = append(addrs, m.cluster)
	}
	return s.bookAt(addrs)
}

// bookAt returns it with these addresses.
func (s *testbed) bookAt(addrs []string) string {
	const addr = "\naddr = "
	entries := strings.Split(s.founding, addr)
	for i := range addrs {
		_, rest, _ := strings.Cut(entries[i+1], "\n")
		entries[i+1] = fmt.Sprintf("%q\n%s", addrs[i], rest)
	}
	return strings.Join(entries, addr)
}

// nowhere returns as many addresses as there are machines, at which there is nobody.
func (s *testbed) nowhere() (addrs []string) {
	s.t.Helper()
	for range s.machines {
		addrs = append(addrs, kit.FreeAddr(s.t, "udp"))
	}
	return addrs
}

// give replaces the address book of machines, as an editor does that writes a new file.
func (s *testbed) give(book string, machines ...*machine) {
	s.t.Helper()
	for _, m := range machines {
		edited := m.path("address-book.toml~")
		if err := os.WriteFile(edited, []byte(book), 0o600); err != nil {
			s.t.Fatal(err)
		}
		if err := os.Rename(edited, m.path("address-book.toml")); err != nil {
			s.t.Fatal(err)
		}
	}
}

// reversed returns an address book with its entries in the opposite order.
func reversed(book string) string {
	const entry = "[[addresses]]"
	entries := strings.Split(book, entry)
	slices.Reverse(entries[1:])
	return strings.Join(entries, "\n"+entry)
}

// whole checks that each node has what the cluster keeps, and that no data were set aside for it.
func (s *testbed) whole() {
	s.t.Helper()
	for _, m := range s.machines {
		kit.ExpectRetained(s.t, m.MQTT, "state", "kept")
		if aside, _ := filepath.Glob(m.path("data", "*aside*")); len(aside) > 0 {
			s.t.Errorf("set aside: %v", aside)
		}
	}
}
