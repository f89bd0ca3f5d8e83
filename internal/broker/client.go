package broker

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// phase is how far a client's life has come.
type phase uint8

const (
	connecting phase = iota // no CONNACK yet
	connected               // CONNACK with success is out or in control
	closing                 // what is in control still goes out, nothing else
)

// client is one connection.
type client struct {
	broker  *Broker
	conn    net.Conn
	address netip.Addr      // that it comes from, zero if from none
	number  uint64          // names the connection in commands
	ctx     context.Context // ends when closing begins
	cancel  context.CancelFunc
	since   int64   // when it was accepted, on the broker's clock
	terms   *Config // the limits of that moment, for those that the client is told

	served  bool // the client was let in; the reader's
	lasting bool // the session is a lasting one; constant once admitted

	// What CONNECT said: set by the reader before the client is known to any other goroutine, then constant.
	version    mqtt.Version
	bridge     bool   // it is another broker and speaks MQTT 3
	terse      bool   // it wants no reason strings and user properties in acknowledgements
	ownPlaces  bool   // it wants the places of its messages in acknowledgements
	keepAlive  uint16 // seconds, as granted
	id         string
	from       fair.Key // stream key of its commands
	program    *program // that embeds the broker and owns the client; nil for others
	user       string
	userQuota  *userQuota  // its user's; nil until it has logged in
	login      Login       // nil: the connection has proven the user, or a hook has decided for good
	expires    *time.Timer // ends a login that expires; nil: it does not
	may        Authorizer
	maxPacket  int      // the longest packet that the client takes; 0 is no limit
	expiry     uint32   // for how many seconds the session may outlive the connection, as granted
	prolongs   bool     // it asked for more than none, so DISCONNECT may, too
	endMatters bool     // it has a will, or a session that may outlive the connection
	goodbye    *goodbye // if endMatters
	limits     session.Limits

	info     *ClientInfo // for hooks; nil if there are none
	observer *observer   // nil if no hook observes the client

	announced atomic.Bool // the CONNECT has been submitted, or will be
	over      atomic.Bool // the stream has ended the connection
	gapless   atomic.Bool // it has asked for the history, so it is closed rather than lose a message at QoS 0
	works     atomic.Bool // it has got jobs from a work queue
	screened  atomic.Bool // its subscriptions may be wider than what it may read

	handled atomic.Uint32   // packets
	socket  syscall.RawConn // under conn; nil: there is none that can be looked at

	received, sent traffic
	dropped        atomic.Uint64 // messages for which its queue had no room

	helpers sync.WaitGroup // the goroutines beside the reader
	ended   chan struct{}  // closed when the end of the connection has been submitted, if it had to be

	outbox    outbox
	handshake handshake
	publisher publisher
	releaser  releaser

	backlog   backlog
	deadlines deadlines
	source    source
	input     input  // the reader's
	routes    routes // the apply goroutine's
}

func newClient(b *Broker, conn net.Conn) *client {
	c := &client{broker: b, conn: conn, address: addressOf(conn), number: b.numbers.Add(1), since: b.elapsed(), terms: b.limits.Load()}
	c.handshake.admitted, c.publisher.caughtUp, c.ended = make(chan struct{}), make(chan struct{}, 1), make(chan struct{})
	c.outbox.init(c)
	c.handshake.client, c.publisher.client, c.releaser.client = c, c, c
	c.publisher.publish.Connection = c.number
	c.backlog.init(c)
	c.deadlines.conn = conn
	c.source = source{
		conn: conn, deadlines: &c.deadlines, client: c,
		reader: mqtt.NewReader(nil, 0, c.terms.MaxPacketSize).Lending(),
		turn:   b.turns.Turn(fair.Key{Address: fair.Host(c.address), Client: c.number}),
	}
	c.socket = socketOf(conn)
	c.program, c.may = programOf(conn), b.config.Permissions
	if c.program != nil {
		c.may = everythingAllowed{}
	}
	c.source.initBuffer()
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// serve reads what the client sends, until the connection ends for the error.
func (c *client) serve() error {
	c.broker.arrivals.watch(c)
	if err := c.handshake.run(); err != nil {
		return err
	}
	c.served = true
	c.broker.counters.clients.Add(1)
	c.log("client connected")
	c.observer.connected()
	return c.receive()
}

// conclude ends the connection. The reader calls it, unless it is lost in a hook.
func (c *client) conclude(err error) {
	defer c.broker.leave(c)
	defer c.cancel()
	if c.served {
		c.reportOffence(c.isOffence(err))
		c.broker.counters.clients.Add(-1)
	}
	if c.expires != nil {
		c.expires.Stop()
	}
	c.source.turn.End()
	c.source.endWatch()
	c.log("client disconnected", zap.Error(err))
	c.leaveQuota()
	if c.login != nil {
		c.login.Leave()
	}
	c.end(err)
	if c.served {
		c.observer.disconnected(err, c.outbox.reason())
	}
}

// log logs an event of the client at debug level.
func (c *client) log(message string, more ...zap.Field) {
	c.logTo(c.broker.config.Log, zap.DebugLevel, message, more...)
}

// connectToken marks the client's CONNECT in the stream.
func (h *handshake) connectToken() replica.Token { return replica.Token{Owner: &h.client.handshake} }
