package websocket

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/gorilla/websocket"
)

// Dial connects a client to a ws or wss URL. For wss config may be nil.
func Dial(ctx context.Context, url string, config *tls.Config) (net.Conn, error) {
	var s *socket
	dialer := websocket.Dialer{
		Subprotocols: protocols[:1], TLSClientConfig: config,
		NetDialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			var d net.Dialer
			conn, err := d.DialContext(ctx, network, addr)
			s = &socket{Conn: conn}
			return s, err
		},
	}
	ws, answer, err := dialer.DialContext(ctx, url, nil)
	if err != nil && answer != nil {
		return nil, fmt.Errorf("no WebSocket: %s", answer.Status)
	}
	if err != nil {
		return nil, err
	}
	return newConn(ws, s), nil
}
