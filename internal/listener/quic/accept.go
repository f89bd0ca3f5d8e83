package quic

import (
	"context"

	"github.com/quic-go/quic-go"
)

// acceptor is the part of a quic.Listener that accept needs.
//
// quic-go queues only 32 connections that nobody has accepted, and refuses more (CONNECTION_REFUSED). A connection handed to a
// goroutine that waits in Accept does not use that queue, even if the goroutine has not run yet. So there are always at least as many
// waiting goroutines as handshakes in progress, and a busy machine does not refuse a thousand simultaneous clients. Limiting the
// concurrent handshakes would work too, but stalled ones would delay the others.
type acceptor interface {
	Accept(ctx context.Context) (*quic.Conn, error)
	Close() error
}

// accept serves connections until the listener is closed or the socket fails. Connections that inner has accepted by
// then are still served.
func (l *Listener) accept(inner acceptor) error {
	defer context.AfterFunc(l.quit, func() { _ = inner.Close() })()
	l.inner = inner
	close(l.begun)
	for {
		conn, err := inner.Accept(context.Background())
		if err != nil {
			return err
		}
		l.connectionGroup.Go(func() { l.serve(conn) })
	}
}

// expect starts another goroutine that waits in Accept, if there are fewer of them than connections without a stream. If a handshake
// fails, its goroutine waits for the next connection.
//
// It is called only by the quic.Listener's goroutine, which has ended when Accept returns an error.
func (l *Listener) expect(connections int64) {
	if l.acceptors.Load() < connections {
		l.acceptors.Add(1)
		l.connectionGroup.Go(l.acceptOne)
	}
}

// acceptOne serves one connection.
func (l *Listener) acceptOne() {
	<-l.begun
	conn, err := l.inner.Accept(context.Background())
	l.acceptors.Add(-1)
	if err == nil {
		l.serve(conn)
	}
}
