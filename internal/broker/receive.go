package broker

import (
	"errors"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// controlLimit is how many bytes of control packets may be queued before reading from the client pauses.
const controlLimit = 64 << 10

// Errors that end a connection without a reason code.
var (
	errClosing     = errors.New("the connection is being closed")
	errDenied      = errors.New("publish denied")
	errUnavailable = errors.New("the stream takes no more")
)

// receive reads and handles packets until the client leaves or an error ends the connection.
func (c *client) receive() error {
	for {
		packet, err := c.source.next()
		if err != nil {
			return afterConnect(err)
		}
		if _, publishes := packet.(*mqtt.Publish); publishes && c.source.woken {
			c.letOthersGo()
		}
		c.source.woken = false
		if err := c.handle(packet); err != nil {
			return err
		}
		c.handled.Add(1)
	}
}

// afterConnect converts an error in a packet for DISCONNECT: an invalid second CONNECT is a protocol error, whatever
// is wrong with it [MQTT-3.1.0-2] [MQTT-3.14.2-1], and so is an AUTH without a method.
func afterConnect(err error) error {
	var bad *mqtt.Error
	if errors.As(err, &bad) && bad.Code != mqtt.MalformedPacket &&
		(bad.Packet == mqtt.TypeConnect || bad.Code == mqtt.BadAuthenticationMethod) {
		return &mqtt.Error{Code: mqtt.ProtocolError, Packet: bad.Packet, Detail: bad.Detail}
	}
	return err
}

func (c *client) handle(packet mqtt.Packet) error {
	switch p := packet.(type) {
	case *mqtt.Puback:
		return c.onPuback(p)
	case *mqtt.Pubcomp:
		return c.onPubcomp(p)
	}
	c.wakeAcked() // handling the other packets may block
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
	default:
		// A second CONNECT [MQTT-3.1.0-2], an unexpected AUTH, or a packet that only servers send.
		return &mqtt.Error{Code: mqtt.ProtocolError}
	}
}

// onDisconnect handles DISCONNECT, which decides about the will and may change the session expiry. A client that
// connected with an expiry of 0 must not set another one [MQTT-3.14.2-2].
func (c *client) onDisconnect(p *mqtt.Disconnect) error {
	if p.HasSessionExpiry {
		if p.SessionExpiry > 0 && !c.prolongs {
			return &mqtt.Error{Code: mqtt.ProtocolError}
		}
		expiry := c.broker.longest(p.SessionExpiry)
		c.input.lastExpiry = &expiry
	}
	if p.Code == mqtt.NormalDisconnection {
		return errDisconnect
	}
	return errKeepWill // [MQTT-3.14.4-3]
}

// reply queues the answer to a packet. Answers to packets that were read together are sent together.
func (c *client) reply(p mqtt.Packet) error {
	if err := c.outbox.awaitControl(); err != nil {
		return err
	}
	c.input.replied = true
	if !c.outbox.queueControl(p, false) {
		c.outbox.tooLarge()
	}
	return nil
}

// wakeReplied wakes the writer if reply has queued anything.
func (c *client) wakeReplied() {
	if c.input.replied {
		c.input.replied = false
		c.outbox.wake()
	}
}

// sendControl queues a packet other than PUBLISH, if the client is connected. If it exceeds the client's Maximum
// Packet Size, the client is disconnected, since it waits for an answer [MQTT-3.1.2-24].
func (o *outbox) sendControl(p mqtt.Packet) {
	if !o.queueControl(p, true) {
		o.tooLarge()
	}
}

// tooLarge disconnects a client whose answer exceeds its Maximum Packet Size.
func (o *outbox) tooLarge() {
	c := o.client
	c.broker.counters.oversized.Add(1)
	c.close(mqtt.PacketTooLarge)
}

// queueControl queues a packet and, if now is set, wakes the writer. It reports whether the client accepts packets of
// this size.
func (o *outbox) queueControl(p mqtt.Packet, now bool) bool {
	c := o.client
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase != connected {
		return true
	}
	before := len(o.control)
	o.control = p.Append(o.control, c.version)
	if !o.fits(len(o.control) - before) {
		o.control = o.control[:before]
		return false
	}
	if now {
		o.wakeWriter()
	}
	return true
}

// awaitControl blocks the reader while too many answers are queued.
func (o *outbox) awaitControl() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.phase == connected && len(o.control) > controlLimit {
		o.rest()
	}
	if o.phase != connected {
		return errClosing
	}
	return nil
}
