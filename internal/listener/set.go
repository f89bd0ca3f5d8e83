package listener

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/websocket"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/cores"
)

// Set holds the open listeners of a node.
type Set struct {
	cfg          Config
	open         []net.Listener
	addrs        map[string]net.Addr   // listen addresses by listener name, such as "mqtt" or "wss"
	certificates *Certificates         // nil: no listener needs a certificate
	handshakes   *Handshakes           // shared by the TLS and QUIC listeners
	proxied      []*ProxyListener      // the PROXY protocol layers within the listeners
	websockets   []*websocket.Listener // started by Run
	quic         *quic.Listener        // started by Run; nil: off

	adminCertificates *Certificates // nil: the admin listener has no certificate of its own
}

// Open opens all listeners that the configuration asks for. After an error none is open.
func Open(cfg Config) (*Set, error) {
	cfg.Network = cmp.Or(cfg.Network, platform.System)
	s := &Set{
		cfg: cfg, addrs: map[string]net.Addr{},
		handshakes: NewHandshakes(max(1, cores.Count()/2)), // half of the processors stay free for connected clients
	}
	if err := s.openAll(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// CheckCertificates reads the certificate files that Open would read. It generates no certificate.
func CheckCertificates(cfg Config) error {
	_, adminErr := cfg.adminCertificates()
	if !cfg.tls() {
		return adminErr
	}
	_, err := NewCertificates(cfg.certificates())
	if errors.Is(err, errNoCertificate) {
		return adminErr
	}
	return errors.Join(err, adminErr)
}

// OpenCertificates returns a Set without listeners, for a node that runs only its admin listener.
func OpenCertificates(cfg Config) (*Set, error) {
	s := &Set{cfg: cfg}
	return s, s.openCertificates()
}

func (s *Set) openCertificates() (err error) {
	s.adminCertificates, err = s.cfg.adminCertificates()
	if err != nil || !s.cfg.tls() {
		return err
	}
	return s.loadCertificates()
}

func (s *Set) openAll() error {
	if err := s.openCertificates(); err != nil {
		return err
	}
	cfg := &s.cfg
	for _, kind := range []struct {
		name   string
		flag   string // the flag that sets its address
		wanted bool
		open   func() error
	}{
		{
			"mqtt",
			"mqtt-addr",
			cfg.MQTTAddr != "off",
			func() error { return s.openMQTT("MQTT clients", "mqtt::broker", cfg.MQTTAddr, nil) },
		},
		{
			"mqtts",
			"mqtts-addr",
			cfg.MQTTS,
			func() error { return s.openMQTT("MQTT clients over TLS", "mqtt::tls", cfg.MQTTSAddr, s.certificates) },
		},
		{
			"ws",
			"websockets-addr",
			cfg.WebSockets,
			func() error { return s.openWeb("WebSockets", "mqtt::websocket", cfg.WebSocketsAddr, nil) },
		},
		{"wss", "secure-websockets-addr", cfg.SecureWebSockets, func() error {
			return s.openWeb("WebSockets over TLS", "mqtt::websocket", cfg.SecureWebSocketsAddr, s.certificates)
		}},
		{"quic", "quic-addr", cfg.QUIC, s.openQUIC},
		{"unix", "", cfg.UnixSocket != "", s.openUnix},
	} {
		if !kind.wanted {
			continue
		}
		if err := kind.open(); err != nil {
			if kind.flag != "" {
				err = ExplainInUse(err, kind.flag)
			}
			return err
		}
		s.addrs[kind.name] = s.open[len(s.open)-1].Addr()
	}
	return nil
}

// loadCertificates reads or generates the certificates of the TLS listeners.
func (s *Set) loadCertificates() (err error) {
	cfg, files := &s.cfg, s.cfg.certificates()
	if cfg.TLSCertFile == "" {
		var addresses []string
		if cfg.MQTTS {
			addresses = append(addresses, cfg.MQTTSAddr)
		}
		if cfg.SecureWebSockets {
			addresses = append(addresses, cfg.SecureWebSocketsAddr)
		}
		if cfg.QUIC {
			addresses = append(addresses, cfg.QUICAddr)
		}
		if cfg.adminShares() {
			addresses = append(addresses, cfg.AdminAddr)
		}
		files.Generated, err = NewGenerated(GeneratedConfig{
			Dir:     cfg.KeyDir,
			Node:    cfg.Node,
			Key:     cfg.Key,
			NoFile:  cfg.SecretKey != "",
			Names:   certificateNames(cfg.ServerName, addresses...),
			Machine: slices.ContainsFunc(addresses, bindsAll),
			Saves:   cfg.Saves,
			Log:     files.Log,
		})
		if err != nil {
			return err
		}
	}
	s.certificates, err = NewCertificates(files)
	return err
}

// bindsAll reports whether a listener with this address is bound to all addresses of the machine.
func bindsAll(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host) // zero for a host name
	return err == nil && (host == "" || ip.IsUnspecified())
}

// openMQTT opens a listener for MQTT over TCP, or, with certificates, over TLS.
func (s *Set) openMQTT(what, name, addr string, certificates *Certificates) error {
	l, err := s.listenTCP(what, name, addr)
	if err != nil {
		return err
	}
	if s.cfg.ProxyProtocol {
		report := s.reporter(name, withProxyCause)
		proxied := NewProxyListener(l, ProxyConfig{
			Trusted: s.cfg.TrustedProxies, Timeout: s.cfg.ConnectTimeout,
			Refused: func(conn net.Conn, why error) { report(conn.RemoteAddr(), why) },
		})
		s.proxied = append(s.proxied, proxied)
		l = proxied
	}
	l = s.cfg.Guard.Listen(l, nil)
	if certificates != nil {
		l = s.handshakes.Listen(l, s.mqttTLS(), s.cfg.TLSUsernameFromCert)
	}
	s.open = append(s.open, l)
	return nil
}

// openWeb opens a listener for WebSockets, over TLS if there are certificates.
func (s *Set) openWeb(what, name, addr string, certificates *Certificates) error {
	l, err := s.listenTCP(what, name, addr)
	if err != nil {
		return err
	}
	// Connections from a trusted proxy are not limited here. Its clients are limited below, once
	// X-Forwarded-For has given their addresses.
	l = s.cfg.Guard.Listen(l, func(conn net.Conn) bool { return !comesFrom(conn, s.cfg.TrustedProxies) })
	if certificates != nil {
		l = s.handshakes.Listen(l, certificates.WebTLS(), false)
	}
	web := websocket.New(l, websocket.Config{
		Origins: s.cfg.WebSocketsOrigins, TrustedProxies: s.cfg.TrustedProxies, HandshakeTimeout: s.cfg.ConnectTimeout,
		Silent:  s.cfg.Silent,
		Refused: s.reporter(name, withWebCause),
	})
	s.websockets = append(s.websockets, web)
	s.open = append(s.open, s.cfg.Guard.Listen(web, func(conn net.Conn) bool {
		return conn.(*websocket.Conn).Forwarded()
	}))
	return nil
}

func (s *Set) openUnix() error {
	l, err := ListenUnix(s.cfg.UnixSocket)
	if err != nil {
		return fmt.Errorf("listen on Unix socket: %w", err)
	}
	s.announce("mqtt::unix", l)
	s.open = append(s.open, l)
	return nil
}

// listenTCP opens a listener and logs its address under the given logger name. Go turns on TCP
// keep-alive probes, which detect the loss of a client that has no MQTT keep alive.
func (s *Set) listenTCP(what, name, addr string) (net.Listener, error) {
	l, err := s.cfg.Network.Listen(context.Background(), "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for %s: %w", what, err)
	}
	s.announce(name, l)
	return l, nil
}

func (s *Set) announce(name string, l net.Listener) {
	s.cfg.Log.Named(name).Info("listening for connections", zap.Stringer("listen_addr", l.Addr()))
}

// Run starts the listeners' background goroutines in the group. They run until ctx ends.
func (s *Set) Run(ctx context.Context, group *errgroup.Group) {
	for _, web := range s.websockets {
		group.Go(func() error { return web.Run(ctx) })
	}
	if s.quic != nil {
		group.Go(func() error { return s.quic.Run(ctx) })
	}
	for _, certificates := range s.allCertificates() {
		group.Go(func() error { return certificates.Run(ctx) })
	}
}

// Reload reads the certificates again.
func (s *Set) Reload(ctx context.Context) {
	for _, certificates := range s.allCertificates() {
		certificates.Reload(ctx)
	}
}

// Revoked reports whether the client certificate of a connection is revoked by now. Call it after
// the first Read.
func (s *Set) Revoked(conn net.Conn) bool {
	secure, ok := iplimit.Unwrap(conn).(interface{ ConnectionState() tls.ConnectionState })
	return ok && s.cfg.TLSClientCRLFile != "" && s.certificates != nil &&
		s.certificates.revoked.Load().Check(secure.ConnectionState()) != nil
}

func (s *Set) allCertificates() []*Certificates {
	return slices.DeleteFunc([]*Certificates{s.certificates, s.adminCertificates},
		func(c *Certificates) bool { return c == nil })
}

// Addr returns the address of the listener mqtt, mqtts, ws, wss, quic or unix, or nil if that is
// not open.
func (s *Set) Addr(name string) net.Addr { return s.addrs[name] }

// All returns the listeners, for the broker to serve.
func (s *Set) All() []net.Listener { return s.open }

// Close closes the listeners. It is needed only if the broker never served them.
func (s *Set) Close() {
	for _, l := range s.open {
		_ = l.Close()
	}
}

// Stats has the listeners' counters for connections that have not reached the broker.
type Stats struct {
	TLS   HandshakeStats
	Proxy ProxyStats
	Web   websocket.Stats

	RevocationLists []tlsutil.ListWarning `json:",omitempty"`
}

// Stats returns the counters, summed over all listeners.
func (s *Set) Stats() Stats {
	all := Stats{TLS: s.handshakes.Stats()}
	if s.certificates != nil {
		all.RevocationLists = s.certificates.revoked.Load().Warnings(time.Now(), s.cfg.TLSRequireCRL)
	}

	for _, p := range s.proxied {
		one := p.Stats()
		all.Proxy.Waiting += one.Waiting
		all.Proxy.Refused += one.Refused
	}
	for _, web := range s.websockets {
		one := web.Stats()
		all.Web.Waiting += one.Waiting
		all.Web.Refused += one.Refused
	}
	return all
}

// QUIC returns the counters of the QUIC listener, or nil if there is none.
func (s *Set) QUIC() *quic.Stats {
	if s.quic == nil {
		return nil
	}
	return new(s.quic.Stats())
}

func (s *Set) openQUIC() error {
	// With the stateless reset key, a restarted node tells clients that their old connections
	// are dead.
	reset, err := tlsutil.Derive(s.cfg.Key, "foxmq mqtt stateless reset")
	if err != nil {
		return fmt.Errorf("derive reset key: %w", err)
	}
	config := quic.Config{
		TLS:              s.mqttTLS(quic.Protocol),
		HandshakeTimeout: s.cfg.ConnectTimeout,
		IdleTimeout:      quicIdleTimeout(s.cfg.MaxKeepAlive),
		Permits:          s.handshakes.permits,
		ResetKey:         (*[32]byte)(reset),
		Log:              s.cfg.Log.Named("mqtt::quic"),
		Refused:          s.reporter("mqtt::quic", withQUICCause),
	}
	if s.cfg.TLSUsernameFromCert {
		config.ClientName = tlsutil.ClientName
	}
	s.quic, err = quic.Listen(s.cfg.QUICAddr, config)
	if err != nil {
		return fmt.Errorf("listen for MQTT clients over QUIC: %w", err)
	}
	s.announce("mqtt::quic", s.quic)
	s.open = append(s.open, s.cfg.Guard.Listen(s.quic, nil))
	return nil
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
