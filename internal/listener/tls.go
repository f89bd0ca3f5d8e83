package listener

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// handshakeCredit is how many steps an address may take before it waits for others; one handshake takes that many.
const handshakeCredit = 4

// Handshakes schedules the TLS handshakes of a node's listeners. A handshake costs about as much as a thousand
// messages, so only a few run at a time, and addresses take turns.
type Handshakes struct {
	turns  *fair.Semaphore
	failed atomic.Uint64
}

// NewHandshakes allows so many handshakes to run at a time.
func NewHandshakes(atATime int) *Handshakes {
	return &Handshakes{turns: fair.NewSemaphore(int64(atATime), handshakeCredit)}
}

// HandshakeStats has the counters of handshakes.
type HandshakeStats struct {
	Waiting int    // handshakes waiting for their turn
	Failed  uint64 // handshakes that were refused, aborted or timed out
}

// Stats returns the counters.
func (h *Handshakes) Stats() HandshakeStats {
	return HandshakeStats{Waiting: h.turns.Waiting(), Failed: h.failed.Load()}
}

// Listen returns a listener for TLS over the connections of inner. Accept does not wait for handshakes: the first Read
// or Write of a connection makes it, within the read deadline. With names, connections report the client's proven name.
func (h *Handshakes) Listen(inner net.Listener, config *tls.Config, names bool) net.Listener {
	return &tlsListener{inner, h, config, names}
}

type tlsListener struct {
	net.Listener
	handshakes *Handshakes
	config     *tls.Config
	names      bool
}

// Accept implements net.Listener.
func (l *tlsListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	below := newTurnConn(conn, l.handshakes.turns)
	return &tlsConn{Conn: tls.Server(below, l.config), below: below, handshakes: l.handshakes, names: l.names}, nil
}

type tlsConn struct {
	*tls.Conn
	below      *turnConn
	handshakes *Handshakes
	names      bool

	once   sync.Once // for the handshake
	failed error     // the handshake's error; set by once
}

// Read implements net.Conn.
func (c *tlsConn) Read(p []byte) (int, error) {
	if err := c.shake(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *tlsConn) Write(p []byte) (int, error) {
	if err := c.shake(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// shake makes the handshake, or waits for it.
func (c *tlsConn) shake() error {
	c.once.Do(func() {
		if c.failed = c.Handshake(); c.failed != nil {
			c.handshakes.failed.Add(1)
		}
		c.below.end()
	})
	return c.failed
}

// ClientName returns the name that the client has proven, or "". It is valid after the first Read.
func (c *tlsConn) ClientName() string {
	if !c.names {
		return ""
	}
	return tlsutil.ClientName(c.ConnectionState())
}
