// Package gossip exchanges messages between the members of an address book, over one QUIC
// connection per pair.
//
// Both ends of a connection prove their P-256 keys with TLS 1.3, and a connection belongs to the
// member whose key was proved, whatever its address. Both then send a hello with the hash of
// their founding book (the cluster's first address book), and nodes of different clusters refuse
// each other. Every node dials every other one, so a pair connects even if only one can be
// reached; a common rule decides which of two connections is kept. docs/internals/wire.md
// describes the protocol.
//
// Peers can also request large data. Each request has its own stream, and its answer comes at a
// limited rate, so that messages have priority (reply.go).
//
// Frames of unordered messages travel on a [Bypass], which yields to all of that (bypass*.go).
//
// Nothing is stored for a disconnected peer, and the queue for a slow one is bounded. Consensus
// recovers lost messages by comparing what the members know. On Linux, datagrams are sent twice
// while a link loses packets (repeat.go).
//
// # Followers
//
// A follower's transport only dials, and exchanges no messages (follow.go). Besides requests it has
// two-way streams (duplex.go). To be admitted, it makes short visits (visit.go). To a member,
// followers and such strangers are guests, which have their own places, memory and rates
// (guest*.go). A guest has one goroutine, and one for each request or stream.
//
// # Concurrency
//
// All methods may be called concurrently. [Transport.Run] owns every goroutine: one accepts
// connections, one handles each new connection, one looks for other processes with this node's key,
// and one measures how long packets wait for the processor (processor_wait.go).
// Each peer has two: one dials, the other receives and calls the [Handler]. While connected, a
// peer has one more that sends, one that accepts requests, and one for each request, which calls
// the [Server]. No lock is held during I/O, encoding or a call of handler or server, with two
// exceptions: the locks that keep Connected and Disconnected in order while the [Roster] changes,
// and a queue's lock while [View.Send] writes a small message without waiting.
// A bypass has five goroutines.
package gossip

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/flow"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// Transport exchanges messages with the other members of an address book.
type Transport struct {
	queueBytes atomic.Int64 // Config.QueueBytes, or what LimitBytes has set

	cfg      Config
	log      *zap.Logger
	book     [sha256.Size]byte // hash of the founding book, which names the cluster
	bookHex  string
	cert     tls.Certificate
	instance uint64
	created  time.Time // origin of the times in the peers' rate meters
	strange  notice    // limits the log lines about unknown keys
	refused  notice    // limits the log lines about peers that refuse this node's key
	tooOld   notice    // limits the log lines about programs that are too old for the cluster

	view     atomic.Pointer[View] // the view of the current roster
	rosterMu sync.Mutex
	running  context.Context // Run's context; nil before and after Run; guarded by rosterMu

	home        atomic.Pointer[membership.Member] // this node's own entry in the roster
	strangeHome notice                            // limits the log lines about another key at this node's address
	doubles     doubles

	raised      atomic.Bool // the cluster is above the first machine level
	bookAnswers bookAnswers
	failed      chan error // the error that ends Run

	wg       sync.WaitGroup // all goroutines of Run
	entrance entrance

	turnedAway, reserved, strangers atomic.Uint64 // counters for Stats

	quic      *quic.Transport // set by Run
	repeaters sync.Map        // the *repeater of each link, by the peer's netip.AddrPort
	fullLinks flow.FullLinks

	processorWait processorWait

	serving chan struct{} // a token for each request being served, except each peer's first
	pacer   pacer         // limits the rate of all answers to peers

	guests   guests
	bypasses bypassSwitch
}

// New returns a transport, which does nothing before Run.
func New(cfg Config) (*Transport, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("gossip configuration: %w", err)
	}

	t := &Transport{cfg: cfg.withDefaults(), instance: rand.Uint64(), created: time.Now()}
	t.log = t.cfg.Log
	t.book = t.cfg.Cluster.Hash()
	t.bookHex = hex.EncodeToString(t.book[:])

	t.failed = make(chan error, 1)
	t.serving = make(chan struct{}, moreRequests)
	t.pacer.rate = t.cfg.ServeRate
	t.pacer.start = t.created
	t.processorWait.wanted = pace.NewSignal()
	t.bypasses.changed.Store(new(make(chan struct{})))
	t.entrance.init()
	t.queueBytes.Store(int64(t.cfg.QueueBytes))
	t.guests.init(t)
	t.doubles.reported = map[int]time.Time{}
	t.bookAnswers.answers = map[int]bookAnswer{}

	// The certificate's name has the book's hash, so that a peer that refuses the key can log it.
	var err error
	t.cert, err = tlsutil.Certificate(cfg.Key, t.bookHex)
	if err != nil {
		return nil, err
	}

	t.home.Store(&membership.Member{})
	t.view.Store(&View{})
	return t, nil
}

// Run opens the socket and exchanges messages until the context ends, which is not an error. When
// it returns, the socket is closed and the handler is not called any more. It can be called again
// only after [ErrSocket].
func (t *Transport) Run(ctx context.Context) error {
	socket.SilenceBufferWarning()
	conn := t.cfg.Conn
	if conn == nil {
		var err error
		conn, err = openSocket(ctx, cmp.Or(t.cfg.Listen, t.home.Load().Addr))
		if err != nil {
			return err
		}
	}
	defer func() { _ = conn.Close() }()

	// Stateless resets (RFC 9000 §10.3) let a restarted node tell its peers that their old
	// connections are dead. That needs the same reset key in every run, so the key is derived from
	// the node's own.
	resetKey, err := tlsutil.Derive(t.cfg.Key, "foxmq gossip stateless reset")
	if err != nil {
		return fmt.Errorf("derive reset key: %w", err)
	}

	t.quic = &quic.Transport{
		Conn:                socket.Offload(conn, t.sendsTwice),
		StatelessResetKey:   (*quic.StatelessResetKey)(resetKey),
		ConnContext:         t.admit,
		VerifySourceAddress: func(net.Addr) bool { return t.entrance.crowded(time.Now()) },
	}
	var listener *quic.Listener // nil on a follower
	if !t.cfg.Follows {
		listener, err = t.quic.Listen(t.serverTLS(), t.listenConfig())
		if err != nil {
			return fmt.Errorf("listen for peers: %w", err)
		}
		socket.CheckBuffers(conn, t.log)
		t.log.Info("listening for peers", zap.Stringer("listen_addr", conn.LocalAddr()),
			zap.Int("member", t.home.Load().Number), zap.String("address_book", t.bookHex))
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.start(ctx, listener)

	select {
	case <-ctx.Done():
	case err = <-t.failed:
	}
	cancel()
	t.stop(listener)
	return err
}

// start starts the goroutines of Run.
func (t *Transport) start(ctx context.Context, listener *quic.Listener) {
	if listener != nil {
		t.wg.Go(func() {
			err := t.accept(ctx, listener)
			if ctx.Err() == nil {
				t.fail(fmt.Errorf("accept peers: %w", err)) // the socket has failed
			}
		})
		t.wg.Go(func() { t.checkHome(ctx) })
	}
	t.wg.Go(func() { t.measureWaits(ctx) })
	if t.cfg.Followers != nil {
		t.wg.Go(func() { t.watchAdmissions(ctx) })
	}

	t.rosterMu.Lock()
	defer t.rosterMu.Unlock()
	t.running = ctx
	t.startPeers()
}

// fail ends Run with the error, unless another one already has.
func (t *Transport) fail(err error) { pace.TrySend(t.failed, err) }

// stop closes all connections and waits for every goroutine.
func (t *Transport) stop(listener *quic.Listener) {
	t.rosterMu.Lock()
	t.running = nil
	for _, p := range withoutSelf(t.peers()) {
		p.stop()
	}
	t.rosterMu.Unlock()
	t.guests.followers.stop()

	if listener != nil {
		_ = listener.Close()
	}
	_ = t.quic.Close()
	t.wg.Wait()
}

// QUIC receive windows in bytes. They start large, so that on a long-distance connection a burst of
// events need not wait for them to grow. They are capped, which bounds the memory for data that
// this node does not read. A connection's window is that of four streams, so two unread answers
// and a bypass leave enough of it for messages and for the peer's own requests.
const (
	initialStreamWindow = 2 << 20
	maxStreamWindow     = 4 << 20
	connectionWindow    = 4 * maxStreamWindow
)

// smallestPacket is the smallest initial packet size of QUIC (RFC 9000 §14.1). quic-go's default of
// 1,280 exceeds the MTU of some tunnels; larger sizes are discovered later in either case.
const smallestPacket = 1200

// quic returns the configuration of a connection on which the remote node may open the given
// number of streams (-1: none).
func (c Config) quic(streams int64) *quic.Config {
	return &quic.Config{
		InitialPacketSize:              smallestPacket,
		Versions:                       []quic.Version{quic.Version1},
		HandshakeIdleTimeout:           c.HandshakeTimeout,
		MaxIdleTimeout:                 c.IdleTimeout,
		KeepAlivePeriod:                c.KeepAlive,
		MaxIncomingStreams:             streams,
		MaxIncomingUniStreams:          c.oneWayStreams(),
		InitialStreamReceiveWindow:     initialStreamWindow,
		InitialConnectionReceiveWindow: connectionWindow,
		MaxStreamReceiveWindow:         maxStreamWindow,
		MaxConnectionReceiveWindow:     connectionWindow,
	}
}

// Send queues a message for a peer without blocking. The message must not be changed any more. Send
// returns false if the message is lost, because the peer is not connected or its queue overflowed
// and was dropped.
//
// A small message is written at once if the queue is empty; otherwise the goroutine peer.send
// writes it. At the other end, peer.receive passes it to the Handler. Both are in messages.go.
func (v *View) Send(to int, m *event.Message) bool {
	p := v.peer(to)
	if p == nil || p.t.cfg.Follows {
		return false
	}
	return p.push(newOutgoing(m, v.roster.Epoch))
}

// ErrSocket is wrapped by the error of a socket that cannot be opened.
var ErrSocket = errors.New("open gossip socket")

// openSocket opens the UDP socket that the QUIC transport uses for listening and dialling.
func openSocket(ctx context.Context, addr string) (net.PacketConn, error) {
	conn, err := platform.From(ctx).ListenPacket(ctx, "udp", addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSocket, err)
	}
	return conn, nil
}
