package quic

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/quic-go/quic-go"
)

// tunnel is a socket behind which a tunnel with an MTU of 1,280 bytes, as many VPNs have it, drops
// what is longer. An IPv4 and a UDP header take 28 of them.
type tunnel struct{ net.PacketConn }

func (t tunnel) WriteTo(p []byte, addr net.Addr) (int, error) {
	if len(p) > 1280-28 {
		return len(p), nil
	}
	return t.PacketConn.WriteTo(p, addr)
}

func TestClientsBehindATunnel(t *testing.T) {
	cert := newCertificate(t, "server")
	l, err := Listen("udp", "127.0.0.1:0", Config{TLS: &tls.Config{Certificates: []tls.Certificate{cert}}})
	if err != nil {
		t.Fatal(err)
	}
	l.socket = tunnel{l.socket}
	d := run(t, l, trust(cert))
	first, conn := d.open(t, d.dial(t, &quic.Config{InitialPacketSize: 1200}))
	converse(t, first, conn)
}
