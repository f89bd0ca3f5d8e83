// Package quic tests MQTT over QUIC on a real process, with a client of our own over two
// implementations of QUIC: no client that others wrote is in Debian.
package quic

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// server is a node that listens for QUIC.
type server struct {
	*cluster.Cluster
	addr  *net.UDPAddr
	trust *tls.Config // of the certificate that it has made for itself
}

func start(t *testing.T) *server {
	t.Helper()

	// The listener lets a handshake pause for half of --connect-timeout.
	flags := []string{"--connect-timeout", (2 * kit.Patience).String()}
	c := cluster.New(t, cluster.Config{Nodes: 1, Doors: true, Flags: flags})
	s := &server{c, c.Nodes[0].QUIC, c.Nodes[0].Trust()}
	s.trust.NextProtos, s.trust.MinVersion = []string{"mqtt"}, tls.VersionTLS13
	return s
}

// patient lets a handshake pause on a busy machine. By default, quic-go gives up after five seconds.
var patient = &quic.Config{HandshakeIdleTimeout: kit.Patience}

// newTransport returns a socket of a client's.
func newTransport(t *testing.T) *quic.Transport {
	t.Helper()
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	transport := &quic.Transport{Conn: socket}
	t.Cleanup(func() { _ = transport.Close(); socket.Close() })
	return transport
}

// open connects, but for MQTT. Several clients may share a transport.
func (s *server) open(ctx context.Context, transport *quic.Transport) (*conn, error) {
	connection, err := transport.Dial(ctx, s.addr, s.trust, patient)
	if err != nil {
		return nil, err
	}
	stream, err := connection.OpenStream()
	if err != nil {
		return nil, err
	}
	return &conn{stream, connection}, nil
}

// connect connects a client.
func (s *server) connect(
	ctx context.Context, transport *quic.Transport, o client.Options,
) (*client.Client, *conn, error) {
	c, err := s.open(ctx, transport)
	if err != nil {
		return nil, nil, err
	}
	connected, err := client.Connect(ctx, c, o)
	return connected, c, err
}

// dial connects a client from a socket of its own, until the test ends.
func (s *server) dial(t *testing.T, o client.Options) (*client.Client, *conn) {
	t.Helper()
	connected, c, err := s.connect(kit.Context(t), newTransport(t), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(connected.Close)
	return connected, c
}
