package listener

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

const (
	// maxHeaders limits the connections that wait for their PROXY protocol header. Further ones
	// are closed.
	maxHeaders = 4096
	// headerBuffer is the size in bytes of the read buffer, which is enough for most headers.
	headerBuffer = 256
)

// ProxyConfig configures a ProxyListener.
type ProxyConfig struct {
	// Trusted has the networks of the proxies. Connections from elsewhere are closed; if it is
	// empty, all are trusted.
	Trusted []netip.Prefix
	// Names makes the name in a certificate that a proxy has verified the connection's ClientName.
	Names bool
	// Timeout is how long to wait for the header.
	Timeout time.Duration
	// Refused is called with each connection closed because of its address or header.
	Refused func(conn net.Conn, why error)
}

// ProxyListener accepts connections from proxies that send the client's address by the PROXY
// protocol, version 1 or 2. Connections without a header are refused. A proxy's own connections,
// such as health checks, keep the proxy's address.
type ProxyListener struct {
	net.Listener
	config   ProxyConfig
	accepted chan accepted
	open     context.Context // is cancelled by Close
	close    func() error

	waiting    atomic.Int64 // connections that wait for their header
	refused    atomic.Uint64
	goroutines sync.WaitGroup // one goroutine accepts, and one per connection waits for its header
}

// ProxyStats has a ProxyListener's counters.
type ProxyStats struct {
	Waiting int    // connections whose header has not arrived
	Refused uint64 // connections closed because of their address or header
}

// Stats returns the counters.
func (l *ProxyListener) Stats() ProxyStats {
	return ProxyStats{Waiting: int(l.waiting.Load()), Refused: l.refused.Load()}
}

// accepted is a result of Accept.
type accepted struct {
	conn net.Conn
	err  error
}

// Reasons for refusing a connection.
var (
	errUntrusted = errors.New("not from a trusted proxy")
	errCrowded   = errors.New("too many connections wait for their PROXY header")
)

// NewProxyListener returns a listener that wraps the given one. Closing it closes that one too.
func NewProxyListener(inner net.Listener, config ProxyConfig) *ProxyListener {
	l := &ProxyListener{Listener: inner, config: config, accepted: make(chan accepted)}
	var end context.CancelFunc
	l.open, end = context.WithCancel(context.Background())
	l.close = sync.OnceValue(func() error {
		end()
		err := inner.Close()
		l.goroutines.Wait()
		return err
	})
	l.goroutines.Go(l.run)
	return l
}

// Accept implements net.Listener. It returns connections whose header has arrived.
func (l *ProxyListener) Accept() (net.Conn, error) {
	a, err := pace.Receive(l.open, l.accepted, net.ErrClosed)
	return a.conn, cmp.Or(err, a.err)
}

// Queued returns how many connections wait in the listener below; see socket.Queued.
func (l *ProxyListener) Queued() (int, bool) { return socket.Queued(l.Listener) }

// Close implements net.Listener.
func (l *ProxyListener) Close() error { return l.close() }

// run accepts connections until the listener is closed. Errors are passed to the caller of Accept,
// who should pause before retrying.
func (l *ProxyListener) run() {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			if !pace.Send(l.open, l.accepted, accepted{err: err}) {
				return
			}
			continue
		}
		if err := l.admit(conn); err != nil {
			l.refuse(conn, err)
			continue
		}
		l.goroutines.Go(func() {
			defer l.waiting.Add(-1)
			l.serve(conn)
		})
	}
}

// admit checks a connection's address, and counts it as waiting for its header if there is room.
func (l *ProxyListener) admit(conn net.Conn) error {
	if len(l.config.Trusted) > 0 && !comesFrom(conn, l.config.Trusted) {
		return errUntrusted
	}
	if l.waiting.Add(1) > maxHeaders {
		l.waiting.Add(-1)
		return errCrowded
	}
	return nil
}

// serve reads a connection's header and passes the connection to Accept.
func (l *ProxyListener) serve(conn net.Conn) {
	conn.SetReadDeadline(time.Now().Add(l.config.Timeout))
	interrupt := context.AfterFunc(l.open, func() { conn.SetReadDeadline(time.Unix(0, 1)) })
	client, err := readHeader(conn, l.config.Names)
	if err != nil {
		interrupt()
		l.refuse(conn, err)
		return
	}
	if !interrupt() || !pace.Send(l.open, l.accepted, accepted{conn: client}) {
		conn.Close()
	}
}

func (l *ProxyListener) refuse(conn net.Conn, why error) {
	l.refused.Add(1)
	l.config.Refused(conn, why)
	conn.Close()
}

// readHeader reads the header and returns a connection with the client's address and, if names is
// true, with its name.
func readHeader(conn net.Conn, names bool) (net.Conn, error) {
	in := bufio.NewReaderSize(conn, headerBuffer)
	client, err := clientOf(in)
	if err != nil {
		return nil, fmt.Errorf("read PROXY header: %w", err)
	}
	conn.SetReadDeadline(time.Time{})
	c := &proxiedConn{Conn: conn, remote: conn.RemoteAddr()}
	if client.address.IsValid() {
		c.remote = net.TCPAddrFromAddrPort(client.address)
	}
	if names {
		c.name = certifiedName(client.fields)
	}
	c.rest, _ = in.Peek(in.Buffered()) // cannot fail: it asks only for buffered bytes
	return c, nil
}

// proxiedConn is a connection after its header.
type proxiedConn struct {
	net.Conn
	remote net.Addr
	name   string // from the client's certificate
	rest   []byte // bytes that were read together with the header; Read returns them first
}

// Transport returns the connection below; see socket.Acknowledged.
func (c *proxiedConn) Transport() net.Conn { return c.Conn }

func (c *proxiedConn) Read(p []byte) (int, error) {
	if len(c.rest) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.rest)
	c.rest = c.rest[n:]
	if len(c.rest) == 0 {
		c.rest = nil // release the memory
	}
	return n, nil
}

func (c *proxiedConn) RemoteAddr() net.Addr { return c.remote }

// ClientName returns the name in the certificate that the proxy has verified, or "".
func (c *proxiedConn) ClientName() string { return c.name }

// Began returns when the connection began; see socket.Began.
func (c *proxiedConn) Began() time.Time { return socket.Began(c.Conn) }

// HungUp reports whether the client has closed the connection; see socket.HungUp.
func (c *proxiedConn) HungUp() bool { return socket.HungUp(c.Conn) }

// CloseWrite closes the sending side, if the connection supports that.
func (c *proxiedConn) CloseWrite() error { return socket.CloseWrite(c.Conn) }

// comesFrom reports whether a connection's remote address is in one of the networks.
func comesFrom(conn net.Conn, networks []netip.Prefix) bool {
	from := iplimit.Address(conn)
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(from) })
}
