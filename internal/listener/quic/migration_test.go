package quic

import (
	"context"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/test/kit"
)

// A NAT gives the client another address, without its knowledge. The connection continues.
func TestTheClientsAddressChanges(t *testing.T) {
	d := serve(t, Config{})
	r := newRelay(t, d.Addr())
	client, conn := d.open(t, dialAt(t, r.addr(), d.client, nil))
	for range 3 {
		outer := r.rebind(t).String()
		kit.Await(t, "the server to find the client at "+outer, func() bool {
			converse(t, client, conn)
			return conn.RemoteAddr().String() == outer
		})
		converse(t, client, conn)
	}
}

// newTransport returns a transport of the client's, whose connections can move between sockets.
func newTransport(t testing.TB) *quic.Transport {
	t.Helper()
	transport := &quic.Transport{Conn: loopback(t)}
	t.Cleanup(func() { _ = transport.Close(); transport.Conn.Close() })
	return transport
}

// The client switches to another socket, like a phone that leaves the house.
func TestTheClientMigrates(t *testing.T) {
	d := serve(t, Config{})
	ctx, cancel := context.WithTimeout(t.Context(), kit.Patience)
	defer cancel()
	home, abroad := newTransport(t), newTransport(t)
	client, err := home.Dial(ctx, d.Addr(), d.client, nil)
	if err != nil {
		t.Fatal(err)
	}
	stream, conn := d.open(t, client)
	path, err := client.AddPath(abroad)
	if err != nil {
		t.Fatal(err)
	}
	if err := path.Probe(ctx); err != nil {
		t.Fatal(err)
	}
	if err := path.Switch(); err != nil {
		t.Fatal(err)
	}
	outer := abroad.Conn.LocalAddr().String()

	// The server follows only after it has probed the path too.
	kit.Await(t, "the server to find the client at "+outer, func() bool {
		converse(t, stream, conn)
		return conn.RemoteAddr().String() == outer
	})
	converse(t, stream, conn)
}
