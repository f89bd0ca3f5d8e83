package websocket

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/foxmq/foxmq/internal/util/socket"
)

const (
	// readLimit limits a message in bytes. The longest MQTT packet fits.
	readLimit = 256<<20 + 5
	// closeTimeout limits the time for writing a close frame.
	closeTimeout = time.Second
)

// errNotBinary reports a message that cannot be MQTT [MQTT-6.0.0-1].
var errNotBinary = errors.New("WebSocket message that is not binary")

// Conn is a WebSocket as a net.Conn. It joins the contents of all binary messages [MQTT-6.0.0-2].
// Pings are answered during Read.
type Conn struct {
	*deadlineConn
	ws *websocket.Conn

	// Only the goroutine that calls Read uses these fields.
	message     io.Reader // the message being read; nil: none
	failed      error     // returned by all further Reads
	writeClosed bool      // CloseWrite was called
}

func newConn(ws *websocket.Conn, s *deadlineConn) *Conn {
	ws.SetReadLimit(readLimit)
	return &Conn{deadlineConn: s, ws: ws}
}

// Read implements net.Conn. It returns io.EOF when the client has closed the connection, with or
// without a close frame. A text message ends the connection permanently [MQTT-6.0.0-1].
func (c *Conn) Read(p []byte) (int, error) {
	if c.writeClosed {
		return c.deadlineConn.Read(p)
	}
	for c.failed == nil {
		n, err := c.readMessage(p)
		if n > 0 {
			return n, nil
		}
		c.failed = netError(err)
		if c.failed == nil && len(p) == 0 {
			return 0, nil
		}
	}
	return 0, c.failed
}

// readMessage reads from the current message, or the next one. It may return 0 and nil.
func (c *Conn) readMessage(p []byte) (int, error) {
	if c.message == nil {
		kind, message, err := c.ws.NextReader()
		if err != nil {
			return 0, err
		}
		if kind != websocket.BinaryMessage {
			c.sendClose(websocket.CloseUnsupportedData)
			return 0, errNotBinary
		}
		c.message = message
	}
	n, err := c.message.Read(p)
	if err == io.EOF {
		c.message, err = nil, nil
	}
	return n, err
}

// netError converts a WebSocket error to the error that other connections return.
func netError(err error) error {
	if _, closed := errors.AsType[*websocket.CloseError](err); closed {
		return io.EOF
	}
	if network, ok := errors.AsType[net.Error](err); ok && network.Timeout() {
		return os.ErrDeadlineExceeded
	}
	return err
}

// Write implements net.Conn. Each call sends one binary message.
func (c *Conn) Write(p []byte) (int, error) {
	if err := c.ws.WriteMessage(websocket.BinaryMessage, p); err != nil {
		return 0, netError(err)
	}
	return len(p), nil
}

// CloseWrite sends a close frame. It must not be called during a Read or Write. Later Reads return
// raw frames for the caller to discard, until the client has closed its side. These Reads bypass
// gorilla/websocket, which reads nothing more once a deadline has expired.
func (c *Conn) CloseWrite() error {
	c.writeClosed = true
	c.sendClose(websocket.CloseNormalClosure)
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// sendClose sends a close frame, unless one was sent. If that fails, the connection is
// broken anyway.
func (c *Conn) sendClose(code int) {
	message := websocket.FormatCloseMessage(code, "")
	_ = c.ws.WriteControl(websocket.CloseMessage, message, time.Now().Add(closeTimeout))
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetWriteDeadline implements net.Conn. It also applies to a Write in progress.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return c.Conn.SetWriteDeadline(t)
}

// deadlineConn is the connection below a Conn, which gorilla/websocket uses. That library sets its
// own deadline for control frames, such as a pong, and clears it before data frames. deadlineConn
// then restores the deadline of the Conn.
type deadlineConn struct {
	net.Conn
	client net.Addr // the client's address according to a trusted proxy; nil: use the address of Conn

	mu       sync.Mutex
	deadline time.Time // write deadline that the user of the Conn has set; guarded by mu
}

// SetWriteDeadline sets the deadline of a control frame; the zero time restores the deadline of
// the Conn.
func (c *deadlineConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.IsZero() {
		t = c.deadline
	}
	return c.Conn.SetWriteDeadline(t)
}

func (c *deadlineConn) RemoteAddr() net.Addr {
	if c.client != nil {
		return c.client
	}
	return c.Conn.RemoteAddr()
}

// Transport returns the connection that carries the frames.
func (c *deadlineConn) Transport() net.Conn { return c.Conn }

// Began returns when the connection began; see socket.Began.
func (c *deadlineConn) Began() time.Time { return socket.Began(c.Conn) }

// HungUp reports whether the client has closed the connection; see socket.HungUp.
func (c *deadlineConn) HungUp() bool { return socket.HungUp(c.Conn) }

// Forwarded reports whether RemoteAddr comes from a trusted proxy.
func (c *deadlineConn) Forwarded() bool { return c.client != nil }

// ClientName returns the name in the client's verified certificate, or "".
func (c *deadlineConn) ClientName() string {
	if named, ok := c.accepted().(interface{ ClientName() string }); ok {
		return named.ClientName()
	}
	return ""
}

// ConnectionState returns the state of the TLS connection below, or the zero value without one.
func (c *deadlineConn) ConnectionState() tls.ConnectionState {
	if secure, ok := c.accepted().(interface{ ConnectionState() tls.ConnectionState }); ok {
		return secure.ConnectionState()
	}
	return tls.ConnectionState{}
}

// accepted returns the connection as the listener below has accepted it.
func (c *deadlineConn) accepted() net.Conn {
	if muted, ok := c.Conn.(*mutedConn); ok {
		return muted.Conn
	}
	return c.Conn
}

// hijacker wraps the connection in a deadlineConn when gorilla/websocket takes it over
// from net/http.
type hijacker struct {
	http.ResponseWriter
	client net.Addr
	conn   *deadlineConn
}

// Hijack implements http.Hijacker. It is called after a valid handshake.
func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	if c, ok := conn.(*mutedConn); ok {
		c.upgraded.Store(true)
	}
	h.conn = &deadlineConn{Conn: conn, client: h.client}
	return h.conn, buffers, nil
}

// Dial connects a client to a ws or wss URL. For wss config may be nil.
// It connects to addr, which is one of the addresses of the URL's host.
func Dial(ctx context.Context, url, addr string, config *tls.Config) (net.Conn, error) {
	var s *deadlineConn
	stop := func() bool { return true }
	dialer := websocket.Dialer{
		Subprotocols: protocols[:1], TLSClientConfig: config,
		NetDialContext: func(_ context.Context, network, _ string) (net.Conn, error) {
			var d net.Dialer
			conn, err := d.DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}

			// While the library waits for the HTTP answer, it heeds only the context's deadline.
			stop = context.AfterFunc(ctx, func() { conn.Close() })
			s = &deadlineConn{Conn: conn}
			return s, nil
		},
	}
	ws, answer, err := dialer.DialContext(ctx, url, nil)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil && answer != nil {
		return nil, fmt.Errorf("no WebSocket: %s", answer.Status)
	}
	if err != nil {
		return nil, err
	}
	return newConn(ws, s), nil
}
