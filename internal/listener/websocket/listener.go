// Package websocket accepts MQTT over WebSockets [MQTT-6.0.0-1]. Its Listener answers handshakes on
// the connections of another listener, TCP or TLS, and returns each WebSocket as a net.Conn.
//
// All paths are accepted. A client must offer the subprotocol "mqtt", or "mqttv3.1" as some old
// ones do. A plain GET is answered 200, for health checks, unless Config.Silent returns true.
//
// # Concurrency
//
// Run answers handshakes, each in a goroutine of http.Server, and returns after the last one. A
// Listener's other methods may be called from any goroutine. A Conn is used like any net.Conn,
// except for CloseWrite.
package websocket

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// protocols has the supported subprotocols, the preferred one first [MQTT-6.0.0-4].
var protocols = []string{"mqtt", "mqttv3.1"}

const maxHeaderBytes = 16 << 10

// Config configures a Listener. Zero fields stand for their defaults.
type Config struct {
	// Origins has the websites, such as "https://example.org", whose scripts may connect; an empty
	// list allows all. A client that sends no origin is admitted. One that equals the request's
	// Host is not, since a website can point its own name at the node.
	Origins []string
	// TrustedProxies has the networks whose X-Forwarded-For is trusted; by default none.
	TrustedProxies []netip.Prefix
	// Silent reports whether to send no responses before the upgrade; nil means false.
	Silent func() bool
	// HandshakeTimeout limits the handshake, including TLS. Default 10 s.
	HandshakeTimeout time.Duration
	// MaxHandshakes limits the connections that are not upgraded yet. More are closed at once.
	// Default 4,096.
	MaxHandshakes int
	// Refused is told of each connection that ends without an upgrade, except for plain HTTP requests.
	Refused func(from net.Addr, why error)
}

// Listener is a net.Listener for WebSockets.
type Listener struct {
	net.Listener // the wrapped listener
	config       Config
	server       http.Server
	upgrader     websocket.Upgrader
	accepted     chan net.Conn
	open         context.Context // is cancelled by Close
	end          context.CancelFunc
	close        sync.Once

	waiting    atomic.Int64   // connections not upgraded yet
	refused    atomic.Uint64  // connections that ended without an upgrade
	goroutines sync.WaitGroup // counts the goroutines of the HTTP server
}

// Stats has a Listener's counters.
type Stats struct {
	Waiting int    // connections not upgraded yet
	Refused uint64 // connections that ended without an upgrade, including plain HTTP requests
}

// Stats returns the counters.
func (l *Listener) Stats() Stats {
	return Stats{Waiting: int(l.waiting.Load()), Refused: l.refused.Load()}
}

// New returns a listener that wraps the given one. Closing it closes that one too. Clients are
// served once Run is called.
func New(inner net.Listener, config Config) *Listener {
	config.HandshakeTimeout = cmp.Or(config.HandshakeTimeout, 10*time.Second)
	config.MaxHandshakes = cmp.Or(config.MaxHandshakes, 4096)
	if config.Silent == nil {
		config.Silent = func() bool { return false }
	}
	if config.Refused == nil {
		config.Refused = func(net.Addr, error) {}
	}
	muted := socket.Wrap(inner, func(conn net.Conn) net.Conn {
		return &mutedConn{Conn: conn, silent: config.Silent, began: socket.BeganHandshake(conn)}
	})
	l := &Listener{Listener: muted, config: config, accepted: make(chan net.Conn)}
	l.open, l.end = context.WithCancel(context.Background())
	l.upgrader = websocket.Upgrader{CheckOrigin: l.allowsOrigin, HandshakeTimeout: config.HandshakeTimeout}
	l.server = http.Server{
		Handler:        l,
		ReadTimeout:    config.HandshakeTimeout,
		WriteTimeout:   config.HandshakeTimeout,
		MaxHeaderBytes: maxHeaderBytes,
		ConnState:      l.track,
		ErrorLog:       log.New(io.Discard, "", 0), // clients' mistakes would fill the log
		Protocols:      new(http.Protocols),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, conn)
		},
	}
	l.server.Protocols.SetHTTP1(true)
	l.server.SetKeepAlivesEnabled(false)
	return l
}

// Run answers handshakes until ctx ends or Close is called, which is not an error, or the inner
// listener fails. It is called once and closes the listener.
func (l *Listener) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	err := l.server.Serve(l.Listener)
	asked := l.open.Err() != nil
	_ = l.Close()
	_ = l.server.Close()
	l.goroutines.Wait()
	if asked {
		return nil
	}
	return fmt.Errorf("answer WebSocket handshakes on %s: %w", l.Addr(), err)
}

// Accept implements net.Listener. It returns connections after their handshake.
func (l *Listener) Accept() (net.Conn, error) {
	return pace.Receive(l.open, l.accepted, net.ErrClosed)
}

// Close implements net.Listener. It ends Run and Accept; accepted connections stay open.
func (l *Listener) Close() error {
	err := net.ErrClosed
	l.close.Do(func() {
		l.end()
		err = l.Listener.Close()
	})
	return err
}

// track counts the connections that are not upgraded yet, and the goroutines of the HTTP server.
// http.Server.Serve calls track for new connections on its own goroutine, so none is counted after
// Serve has returned.
func (l *Listener) track(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		l.goroutines.Add(1)
		if l.waiting.Add(1) > int64(l.config.MaxHandshakes) {
			l.config.Refused(conn.RemoteAddr(), ErrCrowded)
			conn.Close()
		}
	case http.StateHijacked, http.StateClosed:
		if state == http.StateClosed {
			l.reportClosed(conn)
			l.refused.Add(1)
		}
		l.waiting.Add(-1)
		l.goroutines.Done()
	}
}

// ServeHTTP implements http.Handler.
func (l *Listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.goroutines.Add(1) // an upgraded connection is no longer counted by track
	defer l.goroutines.Done()
	noteRequest(r)

	if !websocket.IsWebSocketUpgrade(r) {
		if r.Header.Get("Sec-WebSocket-Key") != "" { // not a health check: a proxy has dropped headers
			l.reportRequest(r, errNoUpgrade)
		}
		answerPlain(w, r)
		return
	}
	conn, err := l.upgrade(w, r)
	if err != nil {
		l.reportRequest(r, err)
		return // the client has been answered
	}
	if !pace.Send(l.open, l.accepted, net.Conn(conn)) {
		conn.Close()
	}
}

// answerPlain answers a request that is not for a WebSocket.
func answerPlain(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		http.Error(w, "only GET and HEAD are allowed", http.StatusMethodNotAllowed)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, "MQTT over WebSocket: connect with the subprotocol mqtt\n")
}

// upgrade answers a handshake.
func (l *Listener) upgrade(w http.ResponseWriter, r *http.Request) (*Conn, error) {
	offered := websocket.Subprotocols(r)
	i := slices.IndexFunc(protocols, func(p string) bool { return slices.Contains(offered, p) })
	if i < 0 { // [MQTT-6.0.0-3]
		http.Error(w, "the subprotocol mqtt is not offered", http.StatusBadRequest)
		return nil, errSubprotocol
	}
	if !l.allowsOrigin(r) {
		err := originError(r)
		http.Error(w, err.Error(), http.StatusForbidden)
		return nil, err
	}

	h := &hijacker{ResponseWriter: w, client: l.clientAddr(r)}
	conn, err := l.upgrader.Upgrade(h, r, http.Header{"Sec-Websocket-Protocol": protocols[i : i+1]})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrHandshake, err)
	}
	return newConn(conn, h.conn), nil
}

func (l *Listener) allowsOrigin(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	return len(l.config.Origins) == 0 || origin == "" ||
		slices.ContainsFunc(l.config.Origins, func(o string) bool { return normalOrigin(o) == normalOrigin(origin) })
}

// normalOrigin spells an origin as browsers do: in lower case, and without its scheme's default
// port [RFC 6454, sections 4 and 6.2].
func normalOrigin(origin string) string {
	origin = strings.ToLower(origin)
	switch scheme, _, _ := strings.Cut(origin, "://"); scheme {
	case "http":
		return strings.TrimSuffix(origin, ":80")
	case "https":
		return strings.TrimSuffix(origin, ":443")
	}
	return origin
}

// clientAddr returns the client's address, without a port, that trusted proxies report in
// X-Forwarded-For, or nil. Each proxy appends the address of its own client. So the list is read
// from the end, up to the first address that is not a trusted proxy. Earlier entries may be forged.
func (l *Listener) clientAddr(r *http.Request) net.Addr {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !l.trusts(client.Addr()) {
		return nil
	}
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	var found netip.Addr
	for _, hop := range slices.Backward(hops) {
		ip, ok := parseHop(strings.TrimSpace(hop))
		if !ok {
			break
		}
		found = ip
		if !l.trusts(ip) {
			break
		}
	}
	if !found.IsValid() {
		return nil
	}
	return &net.TCPAddr{IP: found.AsSlice()}
}

func (l *Listener) trusts(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(l.config.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// parseHop parses an address as proxies write it: with or without a port, IPv6 with or
// without brackets.
func parseHop(hop string) (netip.Addr, bool) {
	if addrPort, err := netip.ParseAddrPort(hop); err == nil {
		return addrPort.Addr().Unmap().WithZone(""), true
	}
	ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(hop, "["), "]"))
	return ip.Unmap().WithZone(""), err == nil
}
