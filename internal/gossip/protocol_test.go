package gossip

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"errors"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

// The tests in this file play a program that only supports an older protocol, as earlier
// releases do.

func TestNewProgramsSpeakTheNewProtocol(t *testing.T) {
	nodes := pair(t, asIs)
	for _, n := range nodes {
		if got := n.Peers()[0].Protocol; got != 5 {
			t.Errorf("%d speaks protocol %d", n.cfg.Self, got)
		}
		n.Raise()
		n.Raise()
	}
	exchange(t, nodes[0], nodes[1], &event.Message{})
	if s := nodes[0].Peers()[0]; !s.Connected || s.Connects != 1 {
		t.Errorf("after the rise: %+v", s)
	}
}

func TestOlderProgramsGetOnlyWhatTheyKnow(t *testing.T) {
	newest := event.Message{Outlines: true, Limit: 1, Reply: true, Capacity: 2, NoPush: true, Stalled: true}
	for protocol, known := range map[string]event.Message{
		protocol2: {}, protocol3: {}, protocol4: {Outlines: true}, protocol5: newest,
	} {
		n, members := besieged(t, setup{})
		conn, err := intrudeAs(t, members[0].addr, members[1].key, protocol)
		if err != nil {
			t.Fatal(err)
		}
		stream := say(t, conn, greeting(n, func(*hello) {}))
		n.awaitConnected(t, 1)
		events := []*event.Event{newEvent(t, n.cfg.Book, 10)}
		sent := newest
		sent.Events, known.Events = events, events
		n.Send(1, &sent)
		if _, err := readHello(stream); err != nil {
			t.Fatal(err)
		}
		got, err := readFrame(stream, event.MaxMessage)
		if want := known.Append(nil); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, %v; want %x", protocol, got, err, want)
		}
	}
}

// listenAs simulates a program that supports these protocols, listening at the address with
// the key.
func listenAs(t *testing.T, addr string, key *ecdsa.PrivateKey, protocols ...string) *quic.Listener {
	t.Helper()
	cert, err := tlsutil.Certificate(key, "intruder")
	if err != nil {
		t.Fatal(err)
	}
	socket, err := openSocket(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	transport := &quic.Transport{Conn: socket}
	t.Cleanup(func() { transport.Close(); socket.Close() })
	config := tlsutil.Mutual(cert, protocols, func(tlsutil.Peer) error { return nil })
	listener, err := transport.Listen(config, &quic.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// enterAs says hello as member 1 with these protocols and returns the connection that the
// node uses.
func enterAs(t *testing.T, n *node, members []member, instance uint64, protocols ...string) *quic.Conn {
	t.Helper()
	conn, err := intrudeAs(t, members[0].addr, members[1].key, protocols...)
	if err != nil {
		t.Fatal(err)
	}
	say(t, conn, greeting(n, func(h *hello) { h.Instance = instance }))
	n.awaitConnected(t, 1)
	return conn
}

func TestAnOldProgramIsLetInUntilTheRise(t *testing.T) {
	n, members := besieged(t, setup{})
	conn := enterAs(t, n, members, 1, protocol2)
	if got := n.Peers()[0].Protocol; got != 2 {
		t.Errorf("protocol %d is spoken", got)
	}

	n.Raise()
	n.awaitDisconnected(t, 1)
	var closed *quic.ApplicationError
	if err := endOf(t, conn); !errors.As(err, &closed) || closed.ErrorCode != codeRefused ||
		closed.ErrorMessage != "the cluster needs a newer program" {
		t.Errorf("ended with %v", err)
	}
	got := fields(n.awaitLog(t, tooOld))
	if got["peer"] != int64(1) || got["remote_addr"] != conn.LocalAddr().String() {
		t.Errorf("logged %v", got)
	}

	var transport *quic.TransportError
	if _, err := intrudeAs(t, members[0].addr, members[1].key, protocol2); !errors.As(err, &transport) ||
		transport.ErrorCode != noCommonProtocol {
		t.Errorf("afterwards an old program comes to %v", err)
	}
	kit.Await(t, "both refusals are logged", func() bool { return n.logs.FilterMessage(tooOld).Len() == 2 })
	enterAs(t, n, members, 2, protocol3, protocol2)
	if s := n.Peers()[0]; s.Protocol != 3 || s.KeptAway > 0 {
		t.Errorf("after the peer's program was replaced: %+v", s)
	}
}

// TestAnOldProgramIsDialledUntilTheRise: afterwards the node logs why it does not connect any more.
func TestAnOldProgramIsDialledUntilTheRise(t *testing.T) {
	n, members := besieged(t, setup{})
	listener := listenAs(t, members[1].addr, members[1].key, protocol2)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := listener.Accept(ctx)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := conn.AcceptStream(ctx)
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := readHello(stream)
	if err != nil || theirs.Version != 2 || theirs.Book != n.cfg.Book.Hash() {
		t.Fatalf("says hello with %+v, %v", theirs, err)
	}
	if _, err = stream.Write(greeting(n, func(h *hello) { h.Generation = theirs.Generation })); err != nil {
		t.Fatal(err)
	}
	n.awaitConnected(t, 1)

	n.Raise()
	if err := endOf(t, conn); !closedWith(err, codeRefused) {
		t.Errorf("ended with %v", err)
	}
	if got := fields(n.awaitLog(t, "peer speaks another version")); got["peer"] != int64(1) || got["hint"] == nil {
		t.Errorf("logged %v", got)
	}
}

func TestARiseBeforeTheStartCounts(t *testing.T) {
	members, sockets := newMembers(t, 2)
	sockets[1].Close()
	transport := prepare(t, setup{Book: newBook(members), Config: Config{Key: members[0].key, Conn: sockets[0]}})
	transport.Raise()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- transport.Run(ctx) }()
	var refused *quic.TransportError
	if _, err := intrudeAs(t, members[0].addr, members[1].key, protocol2); !errors.As(err, &refused) ||
		refused.ErrorCode != noCommonProtocol {
		t.Errorf("an old program comes to %v", err)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
