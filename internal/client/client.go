// Package client is the project's MQTT client. A Client is one connection: it keeps many publishes
// in flight at once, and reports when each is acknowledged. A Publisher and a Subscriber reconnect
// whenever a connection ends, and then continue their work.
//
// # Concurrency
//
// All methods may be called from any goroutine. Callbacks run on a connection's reading goroutine,
// one after the other, and must not call methods that wait (Subscribe, Publish, Flush).
package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Options describe how to connect. The zero value is a clean MQTT 5 session with a client id that
// the server assigns.
type Options struct {
	Version   mqtt.Version // 0 means V5
	ClientID  string
	Username  string // if not empty, sent together with Password
	Password  string
	KeepAlive uint16 // seconds
	// Ping makes the client send PINGREQs, and end the connection if the server is silent for too
	// long. Without Ping, the server closes an idle connection after the keep alive.
	Ping bool
	Will *mqtt.Will
	// Resume continues the session that the server has for the client id, if there is one.
	// SessionExpiry is how many seconds the server keeps the session after the connection ends.
	Resume        bool
	SessionExpiry uint32
	// ReceiveMaximum limits the unacknowledged messages at QoS 1 and 2 that the server may send; 0
	// means 65,535.
	ReceiveMaximum uint16
	// ManualAck makes the caller acknowledge messages with Ack. Otherwise they are acknowledged
	// when OnMessage returns.
	ManualAck bool
	// Positions asks the server for the stream position of each publish at QoS 1 or 2. An
	// in-process connection reports it anyway.
	Positions bool
	// Agreement makes a DialConfig refuse a server that lacks conditions, claims, senders and timers: one
	// whose CONNACK names no machine level. Such a server would ignore a message's Instructions,
	// and forward them to subscribers as ordinary user properties.
	Agreement bool
	// Secondary says that the program is known by another client id. A subscription then fails if it
	// may lack topics that are permitted to that id, or when it loses its permission.
	Secondary bool
	// Yields sets mqtt.YieldProperty.
	Yields bool
	// MinLevel makes a DialConfig refuse a server whose CONNACK names a lower machine level, or none.
	MinLevel int
	// OnUnmatched, if set, is called when the server answers a publish with "no matching
	// subscribers" (0x10), before the publish completes.
	OnUnmatched func()
	// OnDropped, if set, is called by a Publisher when the server accepts a message, but a work queue
	// has dropped it. That is before the message has its result. It must not block.
	OnDropped func(topic, cause, reason string)
	// Inflight limits the publishes at QoS 1 and 2 that wait for their acknowledgement; 0
	// means 100. The server's Receive Maximum applies too.
	Inflight int
	// OnMessage is called for each message that arrives, but not for a duplicate at QoS 2. The
	// packet and its payload are valid until it returns.
	OnMessage func(*mqtt.Publish)
	// OnPacket is called on the reading goroutine whenever a packet after CONNACK is complete. It may be nil.
	OnPacket func()
	// OnWarning is called if a FoxMQ node grants a subscription, but warns of it.
	OnWarning func(reason string)
	// OnClose is called with the reason when the connection ends, unless Close or Disconnect has
	// ended it.
	OnClose func(error)

	// GetPassword, if not nil, is asked for Password each time that a DialConfig connects.
	GetPassword func(context.Context) (string, error)
	// Logins, if not nil, is shared by all DialConfigs that have this user name and password.
	Logins *Logins
	// Prepare, if not nil, may change the CONNECT packet before it is sent.
	Prepare func(*mqtt.Connect)
	// Goodbye is the DISCONNECT packet that the method Disconnect sends.
	Goodbye mqtt.Disconnect
	// Linger makes Disconnect wait briefly until the server closes the connection, so that the
	// server is sure to read the last acknowledgements and the DISCONNECT.
	Linger bool

	// Replaces OnMessage; takes the Client because it may run before Connect returns.
	onMessage func(*Client, *mqtt.Publish)

	beforeDisconnect func(*Client) // called before a DialConfig disconnects; may be nil

	neededPayload int // see Feed.NeededPayload

	// These keep an attempt to connect that is given up from leaving a session behind.
	awaitsConnack bool // when the context is cancelled, wait for CONNACK, so that the caller can disconnect
	changesID     bool // the next attempt has another client id

	side      bool // the connection is an extra one, with a client id from DialConfig.SideID
	senders   bool // CONNECT asks the server to remove forged senders from all messages
	keepsJobs bool // see Feed.KeepJobs
	repeats   bool // a successful publish may complete with errRepeated, errNoRecipient or a *droppedError
}

// endsSession reports whether the session only bridges reconnects, and ends with Disconnect.
func (o *Options) endsSession() bool {
	return o.Goodbye.HasSessionExpiry && o.Goodbye.SessionExpiry == 0
}

// ErrClosed is returned, and passed to callbacks, for operations that were in progress when the
// connection ended.
var ErrClosed = errors.New("connection closed")

// errUnreleased wraps ErrClosed for a message at QoS 2 that got its PUBREC but not its PUBCOMP.
var errUnreleased = fmt.Errorf("%w before the message was released", ErrClosed)

// RefusedError means that the server has refused a packet, or has sent DISCONNECT.
type RefusedError struct {
	Packet mqtt.Type
	Code   mqtt.ReasonCode

	// The server's reason string; set only for vague codes, such as "unspecified error", for
	// instructions, and for trust.toml.
	Reason string

	Trust string // the key of a scope in trust.toml that lacks the right, or ""

	Server string // the server that a DISCONNECT refers the client to, or ""

	MaxSize uint32 // the server's limit in bytes, if the packet was too large to be sent; otherwise 0

	First uint64 // if the requested history is gone, the first index that is still kept; otherwise 0

	Failed string   // the condition of a PUBLISH that did not hold, or ""
	Found  Position // the version of the retained message that this condition found; zero if there is none
}

// Error implements error.
func (e *RefusedError) Error() string {
	what := e.Packet.String() + ": refused"
	if e.Packet == mqtt.TypeDisconnect {
		what = "disconnected by the server"
	}

	if e.Reason != "" {
		return fmt.Sprintf("%s: %.300q", what, e.Reason)
	}
	return fmt.Sprintf("%s: %s", what, e.Code)
}

// hasCode reports whether err is a refusal with the reason code.
func hasCode(err error, code mqtt.ReasonCode) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	return ok && refused.Code == code
}

// Reference returns the server to which a refusal refers the client, or "". A client that has not
// reached any server yet follows no reference, so that it tries each of its servers once.
func Reference(err error, reached bool) string {
	if refused, ok := errors.AsType[*RefusedError](err); ok && reached {
		return refused.Server
	}
	return ""
}

// ForeignError means that the answer to CONNECT is not MQTT: the port may be for another protocol,
// such as TLS or HTTP.
type ForeignError struct {
	Answer []byte // the first bytes of the answer
}

// Error implements error.
func (e *ForeignError) Error() string { return fmt.Sprintf("the answer is not MQTT: %.20q", e.Answer) }

// Client is one connection. Fields are constant after Connect, unless their comment names a mutex
// or an owner.
type Client struct {
	options Options
	conn    net.Conn
	omitted int // Received.Omitted of the current message; owned by the reading goroutine
	connack *mqtt.Connack

	laterLevel atomic.Int64 // the machine level, if it was asked for again after CONNACK

	// Set only for an in-process connection, which reports the result of each publish directly,
	// without packets.
	results *results

	liveness liveness
	upload   upload
	out      output
	ids      chan uint16   // packet ids that are free
	done     chan struct{} // closed when the connection is over
	group    sync.WaitGroup
	lingers  atomic.Bool // Disconnect waits for the server to close the connection

	mu       sync.Mutex
	err      error               // why the connection is over; guarded by mu
	inflight map[uint16]*pending // guarded by mu
	waiting  int                 // the number of publishes without a result, which Flush waits for; guarded by mu
	idle     chan struct{}       // closed when waiting falls to 0; nil if nobody waits; guarded by mu
	received map[uint16]struct{} // QoS 2 messages delivered and not yet released; owned by the reading goroutine
}

// pending is a packet that was sent and waits for its answer.
type pending struct {
	qos           byte  // the QoS of a PUBLISH; 0 for other packets
	held          bool  // PUBREC has arrived, so the server holds the message
	remark        error // errRepeated, errNoRecipient or a *droppedError, if PUBACK or PUBREC has said so
	done          func(mqtt.Packet, error)
	ackProperties mqtt.UserProperties // the user properties of PUBACK or PUBREC; kept only with Options.Positions
	ping          uint64              // the number of a PINGREQ on this connection, from 1; 0 for other packets
}

// fail tells the waiting caller that no answer will come.
func (p *pending) fail() {
	switch {
	case p.done == nil:
	case p.held:
		p.done(nil, errors.Join(errUnreleased, p.remark))
	default:
		p.done(nil, ErrClosed)
	}
}

// Dial connects over TCP and waits for the CONNACK, until ctx ends. A refusal is a *RefusedError.
func Dial(ctx context.Context, addr string, o Options) (*Client, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	return Connect(ctx, conn, o)
}

// Connect sends CONNECT over an open connection and waits for the CONNACK, until ctx ends. The
// client takes ownership of the connection.
func Connect(ctx context.Context, conn net.Conn, o Options) (*Client, error) {
	o.Version, o.Inflight = cmp.Or(o.Version, mqtt.V5), cmp.Or(o.Inflight, 100)
	if o.OnMessage == nil {
		o.OnMessage = func(*mqtt.Publish) {}
	}
	c := &Client{
		options:  o,
		conn:     conn,
		done:     make(chan struct{}),
		inflight: map[uint16]*pending{},
		received: map[uint16]struct{}{},
	}
	if o.onMessage != nil {
		c.options.OnMessage = func(p *mqtt.Publish) { o.onMessage(c, p) }
	}
	c.out.init()
	c.lingers.Store(o.Linger)
	buffer := readBuffer
	if told, ok := conn.(resultConn); ok {
		c.results = &results{onResult: c.countResult, repeats: o.repeats}
		c.results.queue.Keep = o.Inflight
		told.OnOrdered(c.results.next)
		told.OnExplained(c.results.explain)
		buffer = pipeBuffer
	}
	r := bufio.NewReaderSize(conn, buffer)
	if err := c.connect(ctx, r); err != nil {
		conn.Close()
		if ctx.Err() != nil { // the connection was closed because ctx ended, so report that cause
			err = context.Cause(ctx)
		}
		return nil, fmt.Errorf("connect to %s: %w", conn.RemoteAddr(), err)
	}
	window := min(o.Inflight, int(c.connack.ReceiveMaximum))
	c.ids = make(chan uint16, window)
	for id := range window {
		c.ids <- uint16(id + 1)
	}
	c.group.Go(func() { c.fail(c.read(r)) })
	c.group.Go(func() { c.fail(c.write()) })
	if interval := c.interval(); o.Ping && interval > 0 {
		c.group.Go(func() { c.keepAlive(interval) })
	}
	return c, nil
}

// maxLinger limits the wait for the server to close the connection after DISCONNECT.
const maxLinger = 2 * time.Second

// write writes packets until the connection ends, and returns the reason for the end.
func (c *Client) write() error {
	err := c.out.run(c.conn)

	// Closing a socket on which messages still arrive resets it. The server might then miss the
	// last acknowledgements and the DISCONNECT.
	if c.lingers.Load() {
		select {
		case <-c.done:
		case <-time.After(maxLinger):
		}
	}
	return err
}

// readBuffer is the size of a connection's read buffer. In-process connections use the smaller
// pipeBuffer: their reads need no system call, and a program may have many of them.
const (
	readBuffer = 64 << 10
	pipeBuffer = 4 << 10
)

// connect exchanges CONNECT and CONNACK.
func (c *Client) connect(ctx context.Context, r *bufio.Reader) error {
	sent := make(chan bool, 1) // whether CONNECT has been written
	stop := context.AfterFunc(ctx, func() {
		if c.staysForConnack(ctx) {
			_ = c.conn.SetDeadline(time.Now().Add(closeTimeout)) // fails only if it is closed
			return
		}

		_ = c.conn.SetWriteDeadline(time.Now()) // in case CONNECT is stuck
		if <-sent {
			c.withdraw(gaveUp(context.Cause(ctx)))
		}
		c.conn.Close()
	})
	defer stop()

	o := &c.options
	p := &mqtt.Connect{
		Version:        c.options.Version,
		CleanStart:     !o.Resume,
		KeepAlive:      o.KeepAlive,
		ClientID:       o.ClientID,
		Will:           o.Will,
		HasUsername:    o.Username != "",
		Username:       o.Username,
		HasPassword:    o.Username != "",
		Password:       []byte(o.Password),
		SessionExpiry:  o.SessionExpiry,
		ReceiveMaximum: cmp.Or(o.ReceiveMaximum, math.MaxUint16),
	}
	if o.Prepare != nil {
		o.Prepare(p)
	}
	if o.Positions {
		p.UserProperties = p.UserProperties.Add("foxmq-order", "1")
	}
	if o.Secondary {
		p.UserProperties = p.UserProperties.Add(mqtt.SecondaryProperty, "1")
	}
	if o.Yields {
		p.UserProperties = p.UserProperties.Add(mqtt.YieldProperty, "1")
	}
	if o.senders && p.UserProperties.Get(senderProperty) == "" {
		p.UserProperties = p.UserProperties.Add(senderProperty, "1")
	}
	_, err := c.conn.Write(p.Append(nil, c.options.Version))
	sent <- err == nil
	if err != nil {
		return err
	}

	first, err := r.Peek(1)
	if err != nil {
		if ctx.Err() != nil && c.staysForConnack(ctx) {
			c.withdraw(false)
		}
		return err
	}
	if mqtt.Type(first[0]>>4) != mqtt.TypeConnack {
		answer, _ := r.Peek(r.Buffered())
		return &ForeignError{Answer: bytes.Clone(answer)}
	}
	in := mqtt.NewReader(r, c.options.Version, math.MaxInt).Lenient()
	answer, err := in.Next()
	if err != nil {
		return err
	}
	c.connack = answer.(*mqtt.Connack)
	c.connack.UserProperties = bytes.Clone(c.connack.UserProperties) // the next packet overwrites the reader's buffer
	if c.connack.Code != mqtt.Success {
		refused := &RefusedError{Packet: mqtt.TypeConnect, Code: c.connack.Code}
		refused.noteTrust(c.connack.ReasonString, c.connack.UserProperties)
		return refused
	}

	if !stop() && !c.staysForConnack(ctx) { // too late: wait until the connection has been closed
		_, _ = io.Copy(io.Discard, r)
		return ctx.Err()
	}
	return nil
}

// staysForConnack reports whether the handshake goes on, although its context has ended.
func (c *Client) staysForConnack(ctx context.Context) bool {
	return c.options.awaitsConnack && !gaveUp(context.Cause(ctx))
}

// withdraw sends DISCONNECT after an unanswered CONNECT. Otherwise the server, when it wakes up,
// would keep a session that nobody resumes, or publish the will of a client that has moved on.
func (c *Client) withdraw(movesOn bool) {
	o := &c.options
	goodbye := mqtt.Disconnect{HasSessionExpiry: o.endsSession() && (o.changesID || !movesOn)}
	if goodbye.HasSessionExpiry || movesOn && o.Will != nil {
		_ = c.conn.SetWriteDeadline(time.Now().Add(maxLinger))
		_, _ = c.conn.Write(goodbye.Append(nil, o.Version)) // it is closed anyway
	}
}

// Connack returns the server's answer to CONNECT.
func (c *Client) Connack() *mqtt.Connack { return c.connack }

// The machine levels from which a cluster has work queues, foxmq-once and foxmq-resume.
const (
	queueLevel  = 6
	onceLevel   = 7
	resumeLevel = 8
)

// lateConnectLevel is the machine level from which a CONNECT that is ordered late ends no later one.
const lateConnectLevel = 9

// level returns the machine level that the CONNACK names, or 0.
func (c *Client) level() int {
	level, _ := strconv.Atoi(c.connack.UserProperties.Get("foxmq-level"))
	return level
}

// Disconnect sends DISCONNECT, so that the will is not published, and closes the connection.
func (c *Client) Disconnect() {
	c.out.append(context.Background(), func(b []byte) []byte { return c.options.Goodbye.Append(b, c.options.Version) })
	c.out.finish()
	<-c.done
	c.Close()
}

// Close closes the connection without DISCONNECT, and returns when all callbacks have returned.
func (c *Client) Close() {
	c.fail(ErrClosed)
	c.group.Wait()
}

// Abort ends the connection without DISCONNECT, and makes Err return the reason.
func (c *Client) Abort(reason error) { c.fail(reason) }

// Done returns a channel that is closed when the connection has ended.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err returns why the connection has ended, or nil while it is open.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// fail ends the connection. Only the first reason is kept.
func (c *Client) fail(reason error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	reason = c.upload.explain(reason)
	c.err = reason
	lost := c.inflight
	c.inflight = nil
	c.signalIdle()
	c.mu.Unlock()
	close(c.done)
	c.closeSocket(reason)
	c.out.close()
	for _, p := range lost {
		p.fail()
	}
	if c.options.OnClose != nil && !errors.Is(reason, ErrClosed) {
		c.options.OnClose(reason)
	}
}

// moveTime is how long a worker leaves the socket of a silent server open.
const moveTime = 30 * time.Second

// closeSocket ends all reading and writing. A server that wakes up would take a worker's closed
// socket for a crash, and pass its job on, so the worker first gets time to connect elsewhere.
func (c *Client) closeSocket(reason error) {
	moves := c.options.keepsJobs && (errors.Is(reason, errSilent) || errors.Is(reason, errCutOff))
	if moves && c.conn.SetDeadline(time.Now()) == nil {
		time.AfterFunc(moveTime, func() { c.conn.Close() })
		return
	}
	c.conn.Close()
}

// signalIdle wakes Flush. The caller holds mu.
func (c *Client) signalIdle() {
	if c.idle != nil {
		close(c.idle)
		c.idle = nil
	}
}
