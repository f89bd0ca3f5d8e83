// Package quic accepts MQTT over QUIC. Its Listener returns the one bidirectional stream that a
// client opens on each connection, as a net.Conn.
//
// Other brokers call this single-stream mode: the ALPN protocol is "mqtt", and the first stream
// carries the same bytes as a TCP connection would. Further streams are refused; unidirectional
// streams, datagrams and early data, which could be replayed, are not supported. If a client
// changes its address, the connection continues, and RemoteAddr returns the new one.
//
// # Concurrency
//
// Run accepts connections, starts a goroutine for each that lasts from handshake to close, and
// returns when all have ended. A Listener's other methods may be called from any goroutine. A Conn
// is used like any net.Conn.
package quic

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// Listener is a net.Listener of QUIC connections.
type Listener struct {
	config   Config
	socket   net.PacketConn
	accepted chan *Conn
	quit     context.Context // is cancelled by Close
	stop     context.CancelFunc
	begun    chan struct{} // closed when Run has set the field inner
	inner    acceptor      // quic-go's listener; set before the channel begun is closed

	mu      sync.Mutex
	running bool // Run was called, and will close the socket; guarded by mu

	waiting         atomic.Int64 // connections that have not opened their stream yet
	acceptors       atomic.Int64 // goroutines waiting for a connection, not counting the goroutine of Run
	refused         atomic.Uint64
	refusedStreams  atomic.Uint64
	connectionGroup sync.WaitGroup // goroutines that serve a connection or wait for one
}

// Stats has a Listener's counters.
type Stats struct {
	Waiting        int    `json:"waiting"`         // connections that have not opened a stream yet
	Refused        uint64 `json:"refused"`         // connection attempts beyond MaxHandshakes, or that got no turn
	RefusedStreams uint64 `json:"refused_streams"` // additional streams refused
}

// Listen opens a UDP socket at addr, host:port. The network is udp, udp4 or udp6. Clients are served
// once Run is called.
func Listen(network, addr string, config Config) (*Listener, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	socket, err := net.ListenPacket(network, addr)
	if err != nil {
		return nil, err
	}
	l := &Listener{config: config, socket: socket, accepted: make(chan *Conn), begun: make(chan struct{})}
	l.quit, l.stop = context.WithCancel(context.Background())
	return l, nil
}

// Run accepts connections until Close is called, ctx ends or the socket fails. Only a failed socket
// is an error. After Close, Run waits for all connections to end; once ctx ends, it closes them
// after a short grace period. Call it only once: it closes the listener.
func (l *Listener) Run(ctx context.Context) error {
	if !l.begin() {
		return nil
	}
	socket.SilenceBufferWarning()
	defer l.socket.Close()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	transport := l.transport()
	inner, err := transport.Listen(serverTLS(l.inTurns(l.config.TLS)), l.config.quic())
	if err == nil {
		socket.CheckBuffers(l.socket, l.config.Log)
		err = l.accept(inner)
	}
	asked := l.quit.Err() != nil
	_ = l.Close()
	l.awaitConnections(ctx)
	_ = transport.Close()
	l.connectionGroup.Wait()
	if asked {
		return nil
	}
	return fmt.Errorf("listen for QUIC on %s: %w", l.Addr(), err)
}

// begin marks the listener as running, or returns false if it is closed already.
func (l *Listener) begin() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = l.quit.Err() == nil
	return l.running
}

func (l *Listener) transport() *quic.Transport {
	return &quic.Transport{
		Conn:                l.socket,
		StatelessResetKey:   (*quic.StatelessResetKey)(l.config.ResetKey),
		ConnContext:         l.admit,
		VerifySourceAddress: func(net.Addr) bool { return l.waiting.Load() >= int64(l.config.ValidateFrom) },
	}
}

// awaitConnections waits until all connections have ended, but no longer than maxLinger after
// ctx ends.
func (l *Listener) awaitConnections(ctx context.Context) {
	ended := pace.NewSignal()
	go func() {
		l.connectionGroup.Wait()
		ended.Raise()
	}()
	if !pace.Await(ctx, ended) {
		ended.Wait(context.Background(), maxLinger)
	}
}

// Accept implements net.Listener. It returns a *Conn whose stream is open.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		stopCounting(conn.conn)
		return conn, nil
	case <-l.quit.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It ends Accept and refuses new connections; accepted ones
// stay open.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.quit.Err() != nil {
		return net.ErrClosed
	}
	l.stop()
	if l.running {
		return nil
	}
	return l.socket.Close()
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.socket.LocalAddr() }

// Stats returns the counters.
func (l *Listener) Stats() Stats {
	return Stats{
		Waiting:        int(l.waiting.Load()),
		Refused:        l.refused.Load(),
		RefusedStreams: l.refusedStreams.Load(),
	}
}
