package listener

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
)

// busy returns Handshakes with a single permit, which is taken until done is called.
func busy(t *testing.T) (h *Handshakes, done func()) {
	t.Helper()
	h = NewHandshakes(1)
	if !h.permits.TryAcquire(fair.Key{}, 1) {
		t.Fatal("no turn")
	}
	return h, func() { h.permits.Release(1) }
}

// pipeListener accepts a connection that exists already.
type pipeListener struct {
	net.Listener
	conn net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) { return l.conn, nil }

// pipeThrough returns a connection in memory, for tests in virtual time. The server's end has TLS.
func pipeThrough(t *testing.T, h *Handshakes) (client, server net.Conn) {
	t.Helper()
	dir := t.TempDir()
	writePair(t, dir)

	client, below := inproc.New("test")
	return client, accept(t, h.Listen(pipeListener{conn: below}, open(t, dir, "").TLS(), false))
}

// A handshake waits for its permit. Afterwards the connection needs none.
func TestHandshakesTakeTurns(t *testing.T) {
	dir := t.TempDir()
	server := writePair(t, dir)
	h, done := busy(t)
	l := h.Listen(listenTCP(t, "127.0.0.1"), open(t, dir, "").TLS(), false)
	shaken := make(chan error)
	go func() { shaken <- shake(t, l, trusting(server)) }()
	kit.Await(t, "somebody to wait", func() bool { return h.Stats().Waiting == 1 })
	done()
	if err := <-shaken; err != nil {
		t.Error(err)
	}
	if !h.permits.TryAcquire(fair.Key{}, 1) {
		t.Error("a turn is not given back")
	}
	if h.Stats() != (HandshakeStats{}) {
		t.Errorf("%+v", h.Stats())
	}
}

// A stalled client has no permit.
func TestStalledHandshakesHoldUpNobody(t *testing.T) {
	dir := t.TempDir()
	server := writePair(t, dir)
	h := NewHandshakes(1)
	l := h.Listen(listenTCP(t, "127.0.0.1"), open(t, dir, "").TLS(), false)
	for range 10 {
		if _, err := dial(t, l.Addr()).Write([]byte{0x16, 0x03, 0x01, 0x02, 0x00, 0x01}); err != nil {
			t.Fatal(err)
		}
		stalled := accept(t, l)
		go func() { _, _ = stalled.Read(make([]byte, 1)) }()
	}
	if err := shake(t, l, trusting(server)); err != nil {
		t.Error(err)
	}
}

// A wait for a permit ends at its deadline, and when the connection is closed.
func TestWaitForAPermitEnds(t *testing.T) {
	for name, end := range map[string]func(net.Conn){
		"deadline before": func(net.Conn) {},
		"deadline":        func(conn net.Conn) { _ = conn.SetReadDeadline(time.Unix(0, 1)) },
		"both deadlines":  func(conn net.Conn) { _ = conn.SetDeadline(time.Unix(0, 1)) },
		"close":           func(conn net.Conn) { conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, done := busy(t)
				defer done()
				client, conn := pipeThrough(t, h)
				if _, err := client.Write([]byte{0x16, 0x03, 0x01, 0x02, 0x00, 0x01}); err != nil {
					t.Fatal(err)
				}

				if name == "deadline before" {
					_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
				}
				read := make(chan error)
				go func() {
					_, err := conn.Read(make([]byte, 1))
					read <- err
				}()
				if name != "deadline before" {
					kit.Await(t, "somebody to wait", func() bool { return h.Stats().Waiting == 1 })
				}
				end(conn)
				if err := <-read; !errors.Is(err, errNoPermit) {
					t.Error(err)
				}
				if got := h.Stats(); got != (HandshakeStats{Failed: 1}) {
					t.Errorf("%+v", got)
				}
			})
		})
	}
}

// A failed handshake is counted once, however often its error is returned.
func TestFailedHandshakes(t *testing.T) {
	dir := t.TempDir()
	writePair(t, dir)
	h := NewHandshakes(1)
	l := h.Listen(listenTCP(t, "127.0.0.1"), open(t, dir, "").TLS(), false)
	for i := range 2 {
		client := dial(t, l.Addr())
		if _, err := io.WriteString(client, "no TLS"); err != nil {
			t.Fatal(err)
		}
		conn := accept(t, l)
		for range 2 {
			if _, err := conn.Read(make([]byte, 1)); err == nil {
				t.Error("read without a handshake")
			}
			if _, err := conn.Write(make([]byte, 1)); err == nil {
				t.Error("written without a handshake")
			}
		}
		if got := h.Stats().Failed; got != uint64(i+1) {
			t.Errorf("%d have failed", got)
		}
	}
}

// far is the connection of a client that is 300 ms away.
type far struct{ net.Conn }

func (f far) Read(p []byte) (int, error) {
	n, err := f.Conn.Read(p)
	time.Sleep(300 * time.Millisecond)
	return n, err
}

// If only the wait for a permit made a handshake late, the error says so.
func TestLateHandshakeBlamesTheWaitForAPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, done := busy(t)
		client, conn := pipeThrough(t, h)
		var shaking sync.WaitGroup
		shaking.Go(func() { _ = tls.Client(far{client}, &tls.Config{InsecureSkipVerify: true}).Handshake() })

		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		time.AfterFunc(800*time.Millisecond, done)
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, errNoPermit) {
			t.Error(err)
		}
		shaking.Wait()
	})
}
