package gossip

import (
	"bytes"
	"context"
	"encoding/hex"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// at returns the book with one member at another address.
func at(book *addressbook.Book, member int, addr string) *addressbook.Book {
	moved := &addressbook.Book{Members: append([]addressbook.Member(nil), book.Members...)}
	moved.Members[member].Addr = addr
	return moved
}

// TestAClusterIsKnownByItsFoundingBook: two nodes whose books differ only in addresses accept each
// other under the founding book's hash, and refuse a node with another one.
func TestAClusterIsKnownByItsFoundingBook(t *testing.T) {
	members, sockets := newMembers(t, 3)
	book := newBook(members)
	founding := at(book, 0, "founder:1")
	nodes := []*node{
		run(t, setup{Book: book, Self: 0, Config: Config{Cluster: founding, Key: members[0].key, Conn: sockets[0]}}),
		run(t, setup{
			Book:   at(book, 0, deadAddr(t)),
			Self:   1,
			Config: Config{Cluster: founding, Key: members[1].key, Conn: sockets[1]},
		}),
		run(t, setup{Book: book, Self: 2, Config: Config{Key: members[2].key, Conn: sockets[2]}}),
	}
	sent := &event.Message{Events: []*event.Event{newEvent(t, founding, 1)}}
	if got := exchange(t, nodes[0], nodes[1], sent); got.Events[0].ID() != sent.Events[0].ID() {
		t.Error("the event has another identity")
	}
	exchange(t, nodes[1], nodes[0], &event.Message{})

	hash, other := founding.Hash(), book.Hash()
	got := fields(nodes[0].awaitLog(t, "peer has another address book"))
	if got["peer"] != int64(2) || got["address_book"] != hex.EncodeToString(hash[:]) ||
		got["peer_address_book"] != hex.EncodeToString(other[:]) {
		t.Errorf("logged %v", got)
	}
}

// TestAMovedPeerIsDialledAtOnce: after a minute of failed attempts, and during one.
func TestAMovedPeerIsDialledAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(time.Millisecond), simulatedMembers(t, 2)
		book := newBook(members)
		lost := at(book, 1, "10.0.0.99:19793")
		n := run(t, setup{
			Book: lost,
			Config: Config{
				Cluster: book, Key: members[0].key, Conn: w.socket(t, members[0].addr), MaxBackoff: 5 * time.Second,
			},
		})
		run(t, setup{ // it cannot find the other
			Book: at(book, 0, "10.0.0.98:19793"), Self: 1,
			Config: Config{Cluster: book, Key: members[1].key, Conn: w.socket(t, members[1].addr)},
		})
		time.Sleep(time.Minute)
		if got := n.Peers()[0]; got.Connected || got.Addr != "10.0.0.99:19793" {
			t.Fatalf("before the move: %+v", got)
		}
		start := time.Now()
		n.Move(book)
		n.awaitConnected(t, 1)
		if took := time.Since(start); took > 20*time.Millisecond {
			t.Errorf("found after %v", took)
		}
		if got := n.Peers()[0]; got.Addr != members[1].addr || got.RemoteAddr != members[1].addr {
			t.Errorf("after the move: %+v", got)
		}
		if got := fields(n.awaitLog(t, "peer connected")); got["peer_addr"] != members[1].addr {
			t.Errorf("the log has the old address: %v", got)
		}
	})
}

// TestAMoveKeepsConnections: the new address is used only once a connection has ended.
func TestAMoveKeepsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(time.Millisecond), simulatedMembers(t, 3)
		var nodes []*node
		for i := range members {
			nodes = append(nodes, w.start(t, members, i))
		}
		time.Sleep(time.Minute)
		old := newBook(members)
		moved := at(old, 1, "10.0.0.7:19793")
		moved.Members[0], moved.Members[2] = moved.Members[2], moved.Members[0] // the order does not matter
		for _, n := range nodes {
			n.Move(moved)
		}
		time.Sleep(time.Minute)
		for i, n := range nodes {
			for _, s := range n.Peers() {
				if !s.Connected || s.Connects > 2 || (s.Member == 1) != (s.Addr == "10.0.0.7:19793") {
					t.Errorf("of %d after the move: %+v", i, s)
				}
			}
		}

		w.kill(nodes[1])
		nodes[0].awaitDisconnected(t, 1)
		again := run(t, setup{ // it cannot find the others
			Book: at(at(old, 0, "10.0.0.98:19793"), 2, "10.0.0.99:19793"), Self: 1,
			Config: Config{Cluster: old, Key: members[1].key, Conn: w.socket(t, "10.0.0.7:19793")},
		})
		again.awaitConnected(t, 0)
		exchange(t, again, nodes[0], &event.Message{})
	})
}

// TestMoveMayComeAnyTime: calls Move concurrently with other work, for the race detector.
func TestMoveMayComeAnyTime(t *testing.T) {
	nodes, members := newCluster(t, 2)
	book := newBook(members)
	moves := make(chan struct{})
	go func() {
		defer close(moves)
		for i := range 100 {
			nodes[0].Move(at(book, 1, members[i%2].addr)) // its own address is wrong
			nodes[0].Peers()
		}
		nodes[0].Move(book)
	}()
	<-moves
	exchange(t, nodes[0], nodes[1], &event.Message{})
}

// nameServer answers each query for an address with whatever the function returns, over UDP.
func nameServer(t *testing.T, address func() netip.Addr) *net.Resolver {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	go func() {
		for b := make([]byte, 1500); ; {
			n, from, err := socket.ReadFrom(b)
			if err != nil {
				return
			}
			question := b[12 : 12+bytes.IndexByte(b[12:n], 0)+5]
			answer := append([]byte{b[0], b[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0}, question...)
			answer = append(answer, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4) // an A record that is good for a minute
			_, _ = socket.WriteTo(append(answer, address().AsSlice()...), from)
		}
	}()
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", socket.LocalAddr().String())
	}}
}

// TestNamesAreLookedUpAtEachAttempt: a member is found when its name resolves to a new address,
// without a change of the book.
func TestNamesAreLookedUpAtEachAttempt(t *testing.T) {
	members, sockets := newMembers(t, 2)
	var there atomic.Bool
	old := net.DefaultResolver
	defer func() { net.DefaultResolver = old }()
	net.DefaultResolver = nameServer(t, func() netip.Addr {
		if there.Load() {
			return netip.MustParseAddr("127.0.0.1")
		}
		return netip.MustParseAddr("127.0.0.2")
	})
	_, port, err := net.SplitHostPort(members[1].addr)
	if err != nil {
		t.Fatal(err)
	}
	members[1].addr = "member.test:" + port
	book := newBook(members)
	n := run(t, setup{
		Book: book, Config: Config{Key: members[0].key, Conn: sockets[0], HandshakeTimeout: patience / 100},
	})
	defer n.stop()
	n.awaitLog(t, "peer cannot be reached")
	there.Store(true)
	defer run(t, setup{
		Book:   at(book, 0, deadAddr(t)),
		Self:   1,
		Config: Config{Cluster: book, Key: members[1].key, Conn: sockets[1]},
	}).stop()
	n.awaitConnected(t, 1)
}
