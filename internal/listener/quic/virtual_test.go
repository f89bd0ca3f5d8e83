package quic

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/foxmq/foxmq/test/kit"
)

// virtualNetwork joins a listener and one client in virtual time, for the tests in which a
// timer matters.
type virtualNetwork struct {
	simnet.PerfectRouter
	down atomic.Int32 // how many of the server's next packets are lost
	up   atomic.Bool  // what the client sends is lost
}

var virtualServer = &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}

// SendPacket implements simnet.Router.
func (n *virtualNetwork) SendPacket(p simnet.Packet) error {
	lost := n.up.Load()
	if p.From.String() == virtualServer.String() {
		lost = n.down.Add(-1) >= 0
	}
	if !lost {
		time.AfterFunc(time.Millisecond, func() { _ = n.PerfectRouter.SendPacket(p) })
	}
	return nil
}

// connect runs a listener, and connects a client to it. Call it inside synctest.Test.
func (n *virtualNetwork) connect(t *testing.T, config Config, client *quic.Config) (*testListener, *quic.Conn) {
	t.Helper()
	cert := newCertificate(t, "server")
	config.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	l, err := Listen("udp", "127.0.0.1:0", config)
	kit.Must(t, err)
	l.socket.Close()
	l.socket = simnet.NewSimConn(virtualServer, n)
	d := run(t, l, trust(cert))

	socket := simnet.NewSimConn(&net.UDPAddr{IP: virtualServer.IP, Port: 2}, n)
	transport := &quic.Transport{Conn: socket}
	t.Cleanup(func() {
		transport.Close()
		socket.Close()
	})
	conn, err := transport.Dial(t.Context(), virtualServer, d.client, client)
	kit.Must(t, err)
	return d, conn
}
