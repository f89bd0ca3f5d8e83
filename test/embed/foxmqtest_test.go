package embed

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/addressbook"
)

// TestARestartedNodeHasItsData retains a message on one node, stops that, and reads it there when
// it is back.
func TestARestartedNodeHasItsData(t *testing.T) {
	t.Parallel()
	c := foxmqtest.Start(t, 4)
	addr := c.Addr(2)
	if _, err := c.Client(2).Publish(t.Context(),
		foxmq.Message{Topic: "kept", Payload: []byte("x"), Retain: true}); err != nil {
		t.Fatal(err)
	}
	c.Stop(2)
	if _, err := c.Client(1).Publish(t.Context(),
		foxmq.Message{Topic: "missed", Payload: []byte("y"), Retain: true}); err != nil {
		t.Fatal(err)
	}
	c.Restart(2)
	if c.Addr(2) != addr {
		t.Errorf("the node listens on %s, not %s", c.Addr(2), addr)
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	got := make(chan string, 2)
	handle := func(_ context.Context, m *foxmq.Delivery) error {
		got <- m.Topic
		return nil
	}
	if _, err := c.Client(2).Subscribe(t.Context(), "#", handle); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"kept", "missed"} {
		select {
		case topic := <-got:
			if topic != want {
				t.Errorf("got %s, want %s", topic, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s does not come", want)
		}
	}
}

// TestANewClusterHasAllFeatures uses a command of a higher machine level as soon as the nodes are
// ready, although one starts late.
func TestANewClusterHasAllFeatures(t *testing.T) {
	t.Parallel()
	started := 0
	c := foxmqtest.Start(t, 4, func(*foxmq.Options) {
		if started++; started == 4 {
			time.Sleep(300 * time.Millisecond)
		}
	})
	for i := range 4 {
		if err := c.Server(i).Disconnect(t.Context(), "nobody"); !errors.Is(err, foxmq.ErrNotConnected) {
			t.Errorf("node %d: %v", i, err)
		}
	}
}

// TestAStoppedNode keeps its address, and may be stopped again.
func TestAStoppedNode(t *testing.T) {
	t.Parallel()
	c := foxmqtest.Start(t, 1)
	addr := c.Server(0).Addr("mqtt").String()
	c.Stop(0)
	c.Stop(0)
	if c.Addr(0) != addr {
		t.Errorf("the address is %s, want %s", c.Addr(0), addr)
	}
}

// The system could give a port of its own range to another socket before a node starts, or while it is stopped.
func TestNodesUseNoPortThatTheSystemHandsOut(t *testing.T) {
	t.Parallel()
	const firstOfTheSystem = 32768 // on Linux; later elsewhere

	var dir string
	c := foxmqtest.Start(t, 1, func(o *foxmq.Options) { dir = o.Dir })
	book, err := addressbook.Load(filepath.Join(dir, "address-book.toml"))
	if err != nil {
		t.Fatal(err)
	}

	for _, addr := range []string{book.Members[0].Addr, c.Addr(0), c.Addr(c.AddFollower())} {
		if netip.MustParseAddrPort(addr).Port() >= firstOfTheSystem {
			t.Errorf("a node listens on %s", addr)
		}
	}
}
