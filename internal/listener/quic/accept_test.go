package quic

import (
	"context"
	"crypto/tls"
	"errors"
	"sync"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/test/kit"
)

// busy delays all goroutines that accept a connection until over is closed, like an
// overloaded machine.
type busy struct {
	acceptor
	over chan struct{}
}

func (b *busy) Accept(ctx context.Context) (*quic.Conn, error) {
	conn, err := b.acceptor.Accept(ctx)
	<-b.over
	return conn, err
}

// newBusy returns such a listener, which runs until the test ends.
func newBusy(t *testing.T) (*testListener, *busy) {
	t.Helper()
	cert := newCertificate(t, "server")
	l, err := Listen("udp", "127.0.0.1:0", Config{TLS: &tls.Config{Certificates: []tls.Certificate{cert}}})
	if err != nil {
		t.Fatal(err)
	}
	l.begin()
	transport := l.transport()
	inner, err := transport.Listen(serverTLS(l.config.TLS), l.config.quic())
	if err != nil {
		t.Fatal(err)
	}
	b := &busy{inner, make(chan struct{})}
	accepting := make(chan error)
	go func() { accepting <- l.accept(b) }()
	halt := sync.OnceFunc(func() {
		_ = l.Close()
		if err := <-accepting; !errors.Is(err, quic.ErrServerClosed) {
			t.Error(err)
		}
		_ = transport.Close()
		l.connectionGroup.Wait()
		l.socket.Close()
	})
	t.Cleanup(halt)
	return &testListener{l, trust(cert), halt}, b
}

// No client is refused though more come at once than quic-go queues.
func TestACrowdIsAcceptedOnABusyMachine(t *testing.T) {
	d, machine := newBusy(t)
	relief := sync.OnceFunc(func() { close(machine.over) })
	t.Cleanup(relief)
	crowd := make([]*quic.Conn, 100)
	for i := range crowd {
		crowd[i] = d.dial(t, nil)
	}
	relief()
	for _, client := range crowd {
		stream, conn := d.open(t, client)
		converse(t, stream, conn)
	}
}

// A goroutine whose connection failed waits for the next one, so there are never more than
// concurrent connections.
func TestAcceptorIsReusedAfterAFailedHandshake(t *testing.T) {
	d := serve(t, Config{})
	stranger := d.client.Clone()
	stranger.NextProtos = []string{"h3"}
	for range 10 {
		if _, err := quic.DialAddr(t.Context(), d.Addr().String(), stranger, nil); err == nil {
			t.Error("another protocol is spoken")
		}
		kit.Await(t, "a failed handshake to leave its place", func() bool { return d.Stats().Waiting == 0 })
	}
	if n := d.acceptors.Load(); n != 1 {
		t.Errorf("%d wait", n)
	}
	client, conn := d.pair(t)
	converse(t, client, conn)
}
