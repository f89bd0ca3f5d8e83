package quic

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// clientConn is a client's Conn, with a socket of its own.
type clientConn struct {
	*Conn
	transport *quic.Transport
}

// Dial connects a client to the server at addr, host:port.
func Dial(ctx context.Context, addr string, config *tls.Config) (net.Conn, error) {
	socket.SilenceBufferWarning()
	server, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return nil, err
	}
	socket, err := net.ListenUDP("udp", nil)
	if err != nil {
		return nil, err
	}
	c := &clientConn{transport: &quic.Transport{Conn: socket}}
	c.Conn, err = open(ctx, c.transport, server, clientTLS(config, addr))
	if err != nil {
		c.release()
		return nil, err
	}
	return c, nil
}

// open makes the connection and its stream.
func open(ctx context.Context, from *quic.Transport, to net.Addr, config *tls.Config) (*Conn, error) {
	conn, err := from.Dial(ctx, to, config, &quic.Config{InitialPacketSize: smallestPacket, KeepAlivePeriod: keepAlive})
	if err != nil {
		return nil, err
	}
	stream, err := conn.OpenStream()
	return &Conn{conn: conn, Stream: stream}, err
}

// clientTLS returns a copy of c, which may be nil, for MQTT over QUIC to that address.
func clientTLS(c *tls.Config, addr string) *tls.Config {
	c = cmp.Or(c.Clone(), &tls.Config{})
	c.NextProtos, c.MinVersion = []string{Protocol}, tls.VersionTLS13
	if c.ServerName == "" {
		c.ServerName, _, _ = net.SplitHostPort(addr)
	}
	return c
}

// Close waits up to maxLinger for the server to read the remaining data and close the connection,
// and then closes it from this side.
func (c *clientConn) Close() error {
	_ = c.CloseWrite()
	pace.Sleep(c.conn.Context(), maxLinger)
	err := c.hangUp()
	c.release()
	return err
}

func (c *clientConn) release() {
	_ = c.transport.Close()
	_ = c.transport.Conn.Close()
}
