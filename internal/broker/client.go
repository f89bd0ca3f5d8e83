package broker

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/hookcall"
	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/broker/rights"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// phase is the state of a connection.
type phase uint8

const (
	connecting phase = iota // no CONNACK yet
	connected               // a successful CONNACK is sent or queued
	closing                 // only the control packets that are already queued are still sent
)

// client is one connection.
type client struct {
	broker        *Broker
	conn          net.Conn
	address       netip.Addr      // remote IP address; zero if there is none
	listener      *listenerUse    // has accepted the connection
	number        uint64          // identifies the connection in commands
	ctx           context.Context // ends when the connection begins to close
	cancel        context.CancelFunc
	since         int64             // when the connection was accepted, as a value of Broker.elapsed
	initialLimits *ConnectionLimits // as they were when the connection was accepted

	served     bool // CONNECT was accepted; only the goroutine that reads the connection (the reader) uses it
	persistent bool // the session is persistent; constant once the client is connected

	// Taken from CONNECT. The reader sets these before any other goroutine knows the client; then
	// they are constant.
	version          mqtt.Version
	bridge           bool   // the client is another broker that uses MQTT 3
	terse            bool   // the client wants no reason strings or user properties in acknowledgements
	ownPositions     bool   // the client wants its messages' stream positions in acknowledgements
	keepAlive        uint16 // seconds, as granted
	id               string
	streamKey        fair.Key // identifies the client to the stream, which is fair among clients; see adoptConnectKey
	program          *program // the embedding program that owns the client; nil for network clients
	user             string
	userQuota        *quota.User // nil until the client has logged in
	first            standing    // the login at CONNECT; see client.standing
	exchange         *exchange   // nil unless CONNECT has named an authentication method
	expires          *time.Timer // ends the connection when the login expires; may be nil; only the reader uses it
	maxPacket        int32       // the client's Maximum Packet Size; 0 means no limit
	expiry           uint32      // the granted session expiry interval, in seconds
	mayExtendSession bool        // CONNECT asked for a session expiry above 0, so DISCONNECT may set one
	endMatters       bool        // the client has a will, or a session that may outlive the connection
	askedKeepAlive   uint16      // seconds, as in CONNECT
	sendMaximum      uint16      // how many messages may be in flight to the client

	sentDisconnect bool // only the reader uses it

	endWaiter *endWaiter // set if endMatters

	resumed *resumption // nil unless earlier connections have left something unfinished; set at admission

	info     *ClientInfo // passed to hooks; nil if there are none
	observer *observer   // nil if no hook observes the client

	announced     atomic.Bool // the CONNECT has been submitted to the cluster for ordering, or will be
	endSubmitted  atomic.Bool // the command that reports the connection's end is submitted, or is not needed
	endedInStream atomic.Bool // the state machine has ended the connection

	gapless         atomic.Bool // the client reads the history, so a full queue disconnects it even at QoS 0
	isWorker        atomic.Bool // the client has received jobs from a work queue
	checkDeliveries atomic.Bool // a subscription may match forbidden topics, so each delivery is checked
	wantsSenders    atomic.Bool // the connection or its resumed session has asked who published each message

	claiming  atomic.Pointer[claiming]        // nil until the client subscribes to a claim
	unordered atomic.Pointer[unorderedClient] // nil until the client needs it
	resync    atomic.Pointer[resync]          // nil until the client asks for notices of stale snapshots

	received, sent traffic
	dropped        atomic.Uint64 // messages that were dropped because the client's queue was full

	helpers sync.WaitGroup // the client's goroutines other than the reader

	outbox    outbox
	handshake handshake
	publisher publisher

	backlog backlog
	source  netio.Source
	input   input  // owned by the reader
	routes  routes // owned by the goroutine that applies ordered commands
}

func newClient(b *Broker, conn net.Conn, listener *listenerUse) *client {
	c := &client{
		broker:        b,
		conn:          conn,
		address:       iplimit.Address(conn),
		listener:      listener,
		number:        b.numbers.Add(1),
		since:         b.elapsed(),
		initialLimits: &b.limits.Load().ConnectionLimits,
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())

	c.handshake.client = c
	c.handshake.admission = &admission{admitted: make(chan struct{})}
	c.handshake.ctx, c.handshake.cancel = context.WithCancel(context.Background())

	c.publisher.client = c
	c.publisher.publish.Connection = c.number
	c.outbox.init(c)
	c.backlog.client = c

	turnKey := fair.Key{Address: fair.Host(c.address), Client: c.number}
	c.source.Init(conn, c, c.initialLimits.MaxPacketSize, b.turns, turnKey)

	c.program = programOf(conn)
	c.first.rights = b.config.Logins.Permissions()
	if c.program != nil {
		c.first.rights = rights.Everything{}
	}
	return c
}

// serve runs the handshake and handles the client's packets.
func (c *client) serve() {
	c.broker.arrivals.Watch(&c.source)
	if err := c.readContained(c.handshake.run); err != nil {
		c.cleanUp(err)
		return
	}

	c.served = true
	c.broker.counters.Clients.Add(1)
	c.log("client connected")
	c.observer.connected()

	c.source.AllowRest()
	c.Resume()
}

// Resume handles the client's packets until the connection ends, or rests because it is silent.
func (c *client) Resume() {
	for {
		err := c.readContained(c.receive)
		if !errors.Is(err, netio.ErrSilent) {
			c.cleanUp(err)
			return
		}

		c.outbox.releaseControl()
		if c.broker.arrivals.Rest(&c.source) {
			return
		}
	}
}

// cleanUp ends the connection and releases its resources. The reader calls it, or another goroutine
// if the reader is stuck in a hook.
func (c *client) cleanUp(err error) {
	defer c.exitOnPanic()
	defer c.broker.leave(c)
	defer c.cancel()

	c.flushUnordered()
	if c.served {
		c.reportOffence(c.isOffence(err))
		c.broker.counters.Clients.Add(-1)
	}

	c.expireAt(time.Time{})
	c.source.Turn.End()
	c.source.EndWatch()
	c.log("client disconnected", zap.Error(err))

	c.leaveQuota()
	if login := c.standing().login; login != nil {
		login.Leave()
	}

	c.end(err)
	if c.served {
		c.observer.disconnected(err, c.outbox.reason())
	}
}

func (c *client) log(message string, more ...zap.Field) {
	c.logTo(c.broker.config.Log, zap.DebugLevel, message, more...)
}

// input is state that only a client's reader goroutine uses.
type input struct {
	postponed bool  // commands may still wait in the client's backlog for room in the stream
	acked     bool  // acknowledgements have made room for more messages, and the writer was not woken yet
	replied   bool  // answers are queued, and the writer was not woken yet
	submitted bool  // a command other than CONNECT has been submitted
	packet    int32 // bytes of the current packet that count against the user's PoolIncomingBytes

	current    mqtt.Packet    // the packet that is being handled, or nil; for the report of a bug
	call       *hookcall.Call // reused for hook calls; nil before the first call
	lastExpiry *uint32        // the session expiry interval in DISCONNECT; nil if it had none
}
