package quic

import (
	"context"
	"errors"
	"sync"

	"github.com/quic-go/quic-go"
)

// Error codes for closing connections and streams. QUIC leaves them to the application; these are MQTT's reason codes.
const (
	codeNormal        = 0x00
	codeQuotaExceeded = 0x97 // for additional streams
)

// errCrowded refuses a connection before its handshake.
var errCrowded = errors.New("too many handshakes")

// releaseKey is the context key of the function that stops counting a connection as waiting.
type releaseKey struct{}

// admit counts a new connection as waiting for its stream, or refuses it if too many wait. The context lasts as long as the
// connection.
func (l *Listener) admit(ctx context.Context, _ *quic.ClientInfo) (context.Context, error) {
	waiting := l.waiting.Add(1)
	if waiting > int64(l.config.MaxHandshakes) {
		l.waiting.Add(-1)
		l.refused.Add(1)
		return nil, errCrowded
	}
	leave := sync.OnceFunc(func() { l.waiting.Add(-1) })
	context.AfterFunc(ctx, leave)
	l.expect(waiting)
	return context.WithValue(ctx, releaseKey{}, leave), nil
}

// serve waits for the connection's stream, and then refuses others until the connection ends.
func (l *Listener) serve(conn *quic.Conn) {
	if err := l.handOver(conn); err != nil {
		_ = conn.CloseWithError(codeNormal, "")
		return
	}
	for {
		stream, err := conn.AcceptStream(conn.Context())
		if err != nil {
			return // the connection has ended
		}
		stream.CancelRead(codeQuotaExceeded)
		stream.CancelWrite(codeQuotaExceeded)
		l.refusedStreams.Add(1)
	}
}

// handOver waits for the connection's stream and passes it to Accept.
func (l *Listener) handOver(conn *quic.Conn) error {
	ctx, cancel := context.WithTimeout(conn.Context(), l.config.HandshakeTimeout)
	defer cancel()
	defer context.AfterFunc(l.quit, cancel)()
	stream, err := conn.AcceptStream(ctx)
	if err != nil {
		return err
	}
	c := &Conn{conn: conn, stream: stream}
	if l.config.ClientName != nil {
		c.name = l.config.ClientName(conn.ConnectionState().TLS)
	}
	select {
	case l.accepted <- c:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// stopCounting stops counting a connection as waiting.
func stopCounting(conn *quic.Conn) { conn.Context().Value(releaseKey{}).(func())() }
