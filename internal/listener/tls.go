package listener

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// handshakeCredit is how many permits an address may get before it waits for other addresses. One handshake needs that many.
const handshakeCredit = 4

// Handshakes schedules the TLS handshakes of a node's listeners. A handshake costs about as much as a thousand messages, so only a
// few run at a time, and addresses are served fairly.
type Handshakes struct {
	permits *fair.Semaphore
	failed  atomic.Uint64
}

// NewHandshakes allows the given number of handshakes to compute at a time.
func NewHandshakes(atATime int) *Handshakes {
	return &Handshakes{permits: fair.NewSemaphore(int64(atATime), handshakeCredit)}
}

// HandshakeStats has the counters of handshakes.
type HandshakeStats struct {
	Waiting int    // handshakes waiting for a permit
	Failed  uint64 // handshakes that were refused, aborted or timed out
}

// Stats returns the counters.
func (h *Handshakes) Stats() HandshakeStats {
	return HandshakeStats{Waiting: h.permits.Waiting(), Failed: h.failed.Load()}
}

// Listen returns a listener for TLS over the connections of inner. Accept does not wait for handshakes: the first Read or Write of a
// connection performs the handshake, within the read deadline. If names is true, connections report the name in the client's
// certificate.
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
	below := newGatedConn(conn, l.handshakes.permits)
	return &tlsConn{Conn: tls.Server(below, l.config), below: below, handshakes: l.handshakes, names: l.names}, nil
}

type tlsConn struct {
	*tls.Conn
	below      *gatedConn
	handshakes *Handshakes
	names      bool

	once   sync.Once // for the handshake
	failed error     // the handshake's error; set by once
}

// Read implements net.Conn.
func (c *tlsConn) Read(p []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *tlsConn) Write(p []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// handshake performs the handshake, or waits until it is done.
func (c *tlsConn) handshake() error {
	c.once.Do(func() {
		if c.failed = c.Handshake(); c.failed != nil {
			c.handshakes.failed.Add(1)
		}
		c.below.end()
	})
	return c.failed
}

// ClientName returns the name in the client's verified certificate, or "". It is valid after the first Read.
func (c *tlsConn) ClientName() string {
	if !c.names {
		return ""
	}
	return tlsutil.ClientName(c.ConnectionState())
}
