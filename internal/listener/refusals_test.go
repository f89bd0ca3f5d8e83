package listener

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/listener/websocket"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

// These returning clients do not fit the table in returning_test.go. A full listener is a problem
// only after minutes, so they look at the counts.

// shortHandshake is a timeout that tests wait for. On a busy machine they need more visits.
const shortHandshake = 400 * time.Millisecond

// recording returns a set without listeners, which only records causes.
func recording() *Set { return &Set{cfg: Config{Repeats: &repeats.Tracker{}}} }

// awaitRepeats lets a client return until it has met the cause often enough for a loop.
func awaitRepeats(t *testing.T, s *Set, why *cause.Cause, visit func()) {
	t.Helper()
	counted := kit.Comes(kit.Patience, func() bool {
		visit()
		for _, total := range s.cfg.Repeats.Totals() {
			if total.Cause == why.Name {
				return total.Count >= repeats.Threshold
			}
		}
		return false
	})
	if !counted {
		t.Errorf("want %s; closes: %v", why.Name, s.cfg.Repeats.Totals())
	}
}

// runInTest runs a listener until the test ends.
func runInTest(t *testing.T, run func(context.Context) error) {
	ended := make(chan error)
	go func() { ended <- run(t.Context()) }()
	t.Cleanup(func() { kit.Must(t, <-ended) })
}

func TestAFullProxyListenerRecordsItsCause(t *testing.T) {
	s := recording()
	l := NewProxyListener(listenTCP(t, "127.0.0.1"), ProxyConfig{
		Refused: func(conn net.Conn, why error) { s.record(conn.RemoteAddr(), withProxyCause(why)) },
	})
	defer l.Close()

	l.waiting.Store(maxHeaders)
	awaitRepeats(t, s, cause.HandshakesFull, func() { closes(t, dial(t, l.Addr())) })
}

func TestAFullWebSocketListenerRecordsItsCause(t *testing.T) {
	s := recording()
	l := websocket.New(listenTCP(t, "127.0.0.1"), websocket.Config{
		MaxHandshakes: 1, HandshakeTimeout: time.Hour,
		Refused: func(from net.Addr, why error) { s.record(from, withWebCause(why)) },
	})
	runInTest(t, l.Run)

	dial(t, l.Addr())
	kit.Await(t, "a full listener", func() bool { return l.Stats().Waiting == 1 })
	awaitRepeats(t, s, cause.HandshakesFull, func() { closes(t, dial(t, l.Addr())) })
}

func TestASilentWebSocketClientIsRecorded(t *testing.T) {
	impatient := returning{config: func(c *Config) { c.ConnectTimeout = time.Millisecond }}
	for _, name := range []string{"ws", "wss"} {
		dir := t.TempDir()
		writePair(t, dir)
		s := impatient.open(t, dir, name, &repeats.Tracker{})
		awaitRepeats(t, s, cause.NoConnect, func() { closes(t, dial(t, s.Addr(name))) })
	}
}

func TestQUICRecordsItsCauses(t *testing.T) {
	taken, _ := busy(t)
	for name, c := range map[string]struct {
		config quic.Config
		want   *cause.Cause
	}{
		"no room":   {quic.Config{MaxHandshakes: -1}, cause.HandshakesFull},
		"no turn":   {quic.Config{HandshakeTimeout: shortHandshake, Permits: taken.permits}, cause.HandshakesFull},
		"no stream": {quic.Config{HandshakeTimeout: shortHandshake}, cause.NoConnect},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := recording()
			cert, err := tlsutil.Certificate(newKey(t), "localhost")
			kit.Must(t, err)
			c.config.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
			c.config.Refused = func(from net.Addr, why error) { s.record(from, withQUICCause(why)) }

			l, err := quic.Listen("udp", "127.0.0.1:0", c.config)
			kit.Must(t, err)
			runInTest(t, l.Run)
			awaitRepeats(t, s, c.want, func() { visitSilently(t, l.Addr()) })
		})
	}
}

func TestAViolationOfQUICIsATransportError(t *testing.T) {
	if why := cause.Of(withQUICCause(quic.ErrProtocol)); why != cause.Transport {
		t.Errorf("the cause is %v", why)
	}
}

// visitSilently connects over QUIC and sends nothing, so that the listener sees no stream.
func visitSilently(t *testing.T, addr net.Addr) {
	const wait = 3 * shortHandshake
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	conn, err := quic.Dial(ctx, addr.String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return
	}
	defer conn.Close()

	_ = conn.SetReadDeadline(time.Now().Add(wait))
	_, _ = io.Copy(io.Discard, conn)
}

// A client damages its records if two threads write to one TLS connection.
func TestADamagedTLSRecordIsRecorded(t *testing.T) {
	damaged := append([]byte{0x17, 3, 3, 0, 32}, make([]byte, 32)...)
	withoutCertificates := returning{config: func(c *Config) { c.TLSRequireClientCert = false }}

	for _, name := range []string{"mqtts", "wss"} {
		dir := t.TempDir()
		server := writePair(t, dir)
		s := withoutCertificates.open(t, dir, name, &repeats.Tracker{})
		awaitRepeats(t, s, cause.Transport, func() {
			client := tls.Client(dial(t, s.Addr(name)), trusting(server))
			defer client.Close()
			kit.Must(t, client.Handshake())
			if name == "wss" {
				_, _ = io.WriteString(client, webUpgrade+"Sec-WebSocket-Protocol: mqtt\r\n\r\n")
				expect(t, client, "HTTP/1.1 101")
			}

			_, _ = client.NetConn().Write(damaged)
			_, _ = io.Copy(io.Discard, client)
		})
	}
}
