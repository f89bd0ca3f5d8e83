package broker

import (
	"errors"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// controlLimit is how many bytes of control packets may be queued before reading from the
// client pauses.
const controlLimit = 64 << 10

// Before a PUBLISH is handled, input that arrived earlier on other connections is normally handled
// first. That wait is skipped if the client has this many publishes not applied yet: it sends in
// bulk, so its publishes are not reactions to other clients' packets. It is also skipped for
// messages that bypass the stream, which have no order among connections.
const streaming = 32

// Errors that end a connection. Only errUnavailable is reported to the client, as Server Busy.
var (
	errClosing     = errors.New("the connection is being closed")
	errDenied      = errors.New("publish denied")
	errUnavailable = cause.Busy.Wrap(errors.New("the node accepts no more commands for ordering"))
)

// receive reads and handles packets until the client leaves or an error ends the connection.
func (c *client) receive() error {
	for {
		packet, err := c.source.Next()
		if err != nil {
			return afterConnect(err)
		}

		p, publishes := packet.(*mqtt.Publish)
		if publishes && c.source.Woken && c.publisher.unapplied.Load() < streaming && !c.publisher.expectsBypass(p) {
			c.broker.arrivals.LetOthersGo(&c.source)
		}
		c.source.Woken = false

		c.input.current = packet
		err = c.handle(packet)
		c.input.current = nil
		if s := c.publisher.slowed.Load(); s != nil {
			err = s.handled(err)
		}
		if err != nil {
			return err
		}
		c.source.Handled()
	}
}

// afterConnect replaces reason codes that only CONNACK may carry, because the error will be sent in
// a DISCONNECT [MQTT-3.14.2-1]. A second CONNECT [MQTT-3.1.0-2] and an AUTH without a method become
// protocol errors, unless they are malformed.
func afterConnect(err error) error {
	bad, ok := errors.AsType[*mqtt.Error](err)
	if !ok || bad.Code == mqtt.MalformedPacket {
		return err
	}
	if bad.Packet == mqtt.TypeConnect || bad.Code == mqtt.BadAuthenticationMethod {
		return cause.Protocol.Wrap(&mqtt.Error{Code: mqtt.ProtocolError, Packet: bad.Packet, Detail: bad.Detail})
	}
	return err
}

func (c *client) handle(packet mqtt.Packet) error {
	c.broker.mosquitto.countReceived(packet)
	if s := c.publisher.slowed.Load(); s != nil && s.skips(packet) || c.ignoresPacket(packet) {
		return nil
	}

	switch p := packet.(type) {
	case *mqtt.Puback:
		return c.onPuback(p)
	case *mqtt.Pubcomp:
		return c.onPubcomp(p)
	}

	c.WakeAcked() // wake the writer first, since handling the other packet types may block
	if p, publishes := packet.(*mqtt.Publish); !publishes || p.QoS > 0 {
		c.flushUnordered()
	}

	switch p := packet.(type) {
	case *mqtt.Publish:
		return c.publisher.receive(p)
	case *mqtt.Pubrec:
		return c.onPubrec(p)
	case *mqtt.Pubrel:
		return c.onPubrel(p)
	case *mqtt.Subscribe:
		return c.onSubscribe(p)
	case *mqtt.Unsubscribe:
		return c.onUnsubscribe(p)
	case *mqtt.Pingreq:
		return c.reply(&mqtt.Pingresp{})
	case *mqtt.Disconnect:
		return c.onDisconnect(p)
	case *mqtt.Auth:
		return c.onAuth(p)
	default:
		// A second CONNECT [MQTT-3.1.0-2], or a packet that only servers send.
		return cause.Protocol.Err("unexpected " + packet.Type().String())
	}
}

// onDisconnect handles DISCONNECT, whose reason code determines whether the will is published. It
// may also change the session expiry, except that a client that connected with an expiry of 0 must
// not set another one [MQTT-3.14.2-2].
func (c *client) onDisconnect(p *mqtt.Disconnect) error {
	if p.HasSessionExpiry {
		if p.SessionExpiry > 0 && !c.mayExtendSession {
			return cause.Protocol.Err("DISCONNECT sets a session expiry, but CONNECT had none")
		}
		c.input.lastExpiry = new(c.broker.limitExpiry(p.SessionExpiry))
	}

	c.sentDisconnect = true
	c.noteUnstarted(p)
	if p.Code == mqtt.NormalDisconnection {
		return errDisconnect
	}
	if p.Code.Failed() {
		return cause.ClientError.Explain(errKeepWill, p.Code.String())
	}
	return errKeepWill // [MQTT-3.14.4-3]
}

// reply queues the answer to a packet. Answers to packets that were read together are
// sent together.
func (c *client) reply(p mqtt.Packet) error {
	if err := c.outbox.awaitControl(); err != nil {
		return err
	}
	c.input.replied = true
	c.outbox.sendOrClose(p, false)
	return nil
}

// Flush sends what the reader has collected: unordered messages, and the packets of the method reply.
func (c *client) Flush() {
	c.flushUnordered()
	if c.input.replied {
		c.input.replied = false
		c.outbox.wake()
	}
}
