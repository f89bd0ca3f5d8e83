package listener

import (
	"context"
	"fmt"
	"math"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/websocket"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// listen opens the sockets of one listener, and logs their addresses.
func (s *Set) listen(p *planned) error {
	err := p.bind(func(network, address string) (net.Addr, error) {
		l, err := s.openSocket(p, network, address)
		if err != nil {
			return nil, err
		}

		s.open = append(s.open, &Socket{Listener: l, spec: &p.Spec})
		s.cfg.Log.Named(kinds[p.Kind].logger).Info("listening for connections",
			zap.Stringer("listen_addr", l.Addr()), zap.String("listener", p.Name))
		return l.Addr(), nil
	})

	switch {
	case err == nil:
		return nil
	case !p.ofFlags:
		return explainInUse(fmt.Errorf("%v: %w", p, err), "in its [[listener]] table")
	case p.Kind == Unix:
		return fmt.Errorf("listen on Unix socket: %w", err)
	}
	return ExplainInUse(fmt.Errorf("listen for %s: %w", kinds[p.Kind].clients, err), kinds[p.Kind].flag)
}

// openSocket opens one socket, with the layers that its listener needs.
func (s *Set) openSocket(p *planned, network, address string) (net.Listener, error) {
	switch p.Kind {
	case Unix:
		return ListenUnix(address)
	case QUIC:
		return s.openQUIC(p, network, address)
	}

	// Go turns on TCP keep-alive probes, which detect the loss of a client without an MQTT keep alive.
	l, err := s.cfg.Network.Listen(context.Background(), network, address)
	if err != nil {
		return nil, err
	}
	if p.ProxyProtocol {
		l = s.behindProxy(p, l)
	}
	if p.isOf(WebSockets, SecureWebSockets) {
		return s.serveWebSockets(p, l), nil
	}

	l = s.cfg.Guard.Listen(l, nil)
	if p.HasTLS() {
		l = s.handshakes.Listen(l, s.tlsOf(p), p.TLSUsernameFromCert)
	}
	return l, nil
}

func (s *Set) behindProxy(p *planned, l net.Listener) net.Listener {
	report := s.reporter(p, withProxyCause)
	proxied := NewProxyListener(l, ProxyConfig{
		Trusted: p.TrustedProxies,
		Names:   p.UsernameFromProxy,
		Timeout: s.cfg.ConnectTimeout,
		Refused: func(conn net.Conn, why error) { report(conn.RemoteAddr(), why) },
	})
	s.proxied = append(s.proxied, proxied)
	return proxied
}

func (s *Set) serveWebSockets(p *planned, l net.Listener) net.Listener {
	// After a PROXY header the address is the client's, which may write any X-Forwarded-For.
	forwarders := p.TrustedProxies
	if p.ProxyProtocol {
		forwarders = nil
	}

	// Connections from a trusted proxy are not limited here. Its clients are limited below, once
	// X-Forwarded-For has given their addresses.
	l = s.cfg.Guard.Listen(l, func(conn net.Conn) bool { return !comesFrom(conn, forwarders) })
	if p.HasTLS() {
		l = s.handshakes.Listen(l, s.tlsOf(p), p.TLSUsernameFromCert)
	}

	web := websocket.New(l, websocket.Config{
		Origins:          p.WebSocketsOrigins,
		TrustedProxies:   forwarders,
		HandshakeTimeout: s.cfg.ConnectTimeout,
		Silent:           s.cfg.Silent,
		Refused:          s.reporter(p, withWebCause),
	})
	s.websockets = append(s.websockets, web)
	return s.cfg.Guard.Listen(web, func(conn net.Conn) bool { return conn.(*websocket.Conn).Forwarded() })
}

func (s *Set) openQUIC(p *planned, network, address string) (net.Listener, error) {
	// With the stateless reset key, a restarted node tells clients that their old connections are
	// dead. Sockets must not share a key, or one would reset the connections of another
	// [RFC 9000, section 21.11].
	purpose := "foxmq mqtt stateless reset"
	if p.exact {
		host, _, _ := net.SplitHostPort(address)
		purpose += " " + p.Name + " " + host
	}
	reset, err := tlsutil.Derive(s.cfg.Key, purpose)
	if err != nil {
		return nil, fmt.Errorf("derive reset key: %w", err)
	}

	config := quic.Config{
		TLS:              s.tlsOf(p, quic.Protocol),
		HandshakeTimeout: s.cfg.ConnectTimeout,
		IdleTimeout:      quicIdleTimeout(s.cfg.MaxKeepAlive),
		Permits:          s.handshakes.permits,
		ResetKey:         (*[32]byte)(reset),
		Log:              s.cfg.Log.Named(kinds[QUIC].logger),
		Refused:          s.reporter(p, withQUICCause),
	}
	if p.TLSUsernameFromCert {
		config.ClientName = tlsutil.ClientName
	}

	l, err := quic.Listen(network, address, config)
	if err != nil {
		return nil, err
	}
	s.quic = append(s.quic, l)
	return s.cfg.Guard.Listen(l, nil), nil
}

// quicIdleTimeout returns an idle timeout so long that MQTT's keep alive ends a silent
// connection first. MQTT waits one and a half times the keep alive [MQTT-3.1.2-22], and QUIC
// waits a minute longer.
func quicIdleTimeout(maxKeepAlive time.Duration) time.Duration {
	if maxKeepAlive == 0 { // no cap
		maxKeepAlive = math.MaxUint16 * time.Second
	}
	return maxKeepAlive*3/2 + time.Minute
}
