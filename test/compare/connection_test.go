package compare

import (
	"cmp"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// barrierID is the packet identifier of the player's own requests, whose answers are not compared.
const barrierID = 65535

// pingID stands for PINGREQ, which has no packet identifier.
const pingID = 0

// connection is a client's connection. It answers the broker as a library would, and notes what
// arrives. It reads only when it is told to, so a script needs no goroutines.
type connection struct {
	*kit.Peer
	reader *mqtt.Reader
	player *player
	hello  step // the step that opened it
	id     string

	admitted bool
	closed   bool
	leaving  bool // it is about to end, so what still arrives is a matter of chance
	busy     bool // it has sent something since its last barrier
	details  bool // it has asked for foxmq-job, perhaps after it got its jobs

	marker  string // the last one that has arrived
	probeID uint16 // the packet identifier of the last probe; see awaitAcknowledged
	probed  bool

	acks       int
	flushed    int // the value of acks at the last flushAcks
	lastID     uint16
	requests   map[uint16]mqtt.Type // the answers that the broker owes
	unreleased map[uint16]bool      // deliveries that wait for PUBREL
	held       []heldAck            // acknowledgements that wait for the verb "ack"
	unsent     []mqtt.Packet
	aliasesIn  map[uint16]string
	aliasesOut map[uint16]string
}

// heldAck is an acknowledgement that a client has not sent yet.
type heldAck struct {
	mqtt.Packet
	of message
}

func (c *connection) online() bool { return c != nil && !c.closed }

func (c *connection) note(answer string) {
	in := c.player.inbox(c.hello.client)
	in.answers = append(in.answers, answer)
}

// noteAnswer notes a packet that is no message.
func (c *connection) noteAnswer(p mqtt.Packet) {
	text := kit.Describe(p)
	if connack, ok := p.(*mqtt.Connack); ok {
		text = describeConnack(connack)
	}
	c.note(text + when(c.player.detailed, describeDetails(p)))
}

// send queues packets. They leave in one write, when the connection next waits for the broker.
func (c *connection) send(packets ...mqtt.Packet) {
	c.unsent = append(c.unsent, packets...)
	c.busy = true
}

func (c *connection) flush() {
	if len(c.unsent) > 0 {
		c.SetWriteDeadline(time.Now().Add(*patience))
		c.Send(c.unsent...) // if the broker has closed the connection, the next read shows it
		c.unsent = nil
	}
}

// flushing is the reader of a connection's socket. It first writes what is queued.
type flushing struct {
	*net.TCPConn
	owner *connection
}

func (f flushing) Read(b []byte) (int, error) {
	f.owner.flush()
	f.SetReadDeadline(time.Now().Add(*patience))
	return f.TCPConn.Read(b)
}

// expect returns a new packet identifier, and notes which answer is due.
func (c *connection) expect(answer mqtt.Type) uint16 {
	c.lastID = c.lastID%(barrierID-1) + 1
	c.requests[c.lastID] = answer
	return c.lastID
}

// readUntil handles packets until the condition holds or the connection ends.
func (c *connection) readUntil(done func() bool) {
	for !c.closed && !done() {
		packet, err := c.reader.Next()
		if err != nil {
			c.end(err)
			return
		}
		c.handle(packet)
	}
}

func (c *connection) awaitAnswers() {
	c.readUntil(func() bool { return len(c.requests)+len(c.unreleased) == 0 })
}

func (c *connection) awaitEnd() {
	c.leaving = true
	c.readUntil(func() bool { return false })
}

func (c *connection) end(err error) {
	_, malformed := errors.AsType[*mqtt.Error](err)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.note("stands still")
		c.player.failure = err
	case malformed:
		c.note(err.Error())
	default:
		c.note("closed")
	}
	c.closed = true
	c.Close()
	c.player.queue.noteCrash(c)
}

func (c *connection) handle(packet mqtt.Packet) {
	switch p := packet.(type) {
	case *mqtt.Publish:
		c.receive(p)
	case *mqtt.Pubrel:
		c.complete(p)
	case *mqtt.Connack:
		c.admitted = !p.Code.Failed()
		c.noteAnswer(p)
	case *mqtt.Pubrec:
		c.release(p)
	case *mqtt.Puback:
		c.answered(p, p.PacketID)
	case *mqtt.Pubcomp:
		c.answered(p, p.PacketID)
	case *mqtt.Pingresp:
		delete(c.requests, pingID)
	case *mqtt.Suback:
		c.answered(p, p.PacketID)
	case *mqtt.Unsuback:
		c.answered(p, p.PacketID)
	default:
		c.noteAnswer(p)
	}
}

func (c *connection) answered(p mqtt.Packet, id uint16) {
	delete(c.requests, id)
	if id != barrierID {
		c.noteAnswer(p)
	}
}

func (c *connection) release(p *mqtt.Pubrec) {
	c.noteAnswer(p)
	switch {
	case p.Code.Failed() || c.hello.has("no-pubrel"):
		delete(c.requests, p.PacketID)
	case c.requests[p.PacketID] == mqtt.TypePubrec:
		c.requests[p.PacketID] = mqtt.TypePubcomp
		c.send(&mqtt.Pubrel{PacketID: p.PacketID})
	}
}

func (c *connection) complete(p *mqtt.Pubrel) {
	isProbe := p.PacketID == c.probeID
	if !c.unreleased[p.PacketID] && !isProbe {
		c.note("PUBREL again")
	}
	delete(c.unreleased, p.PacketID)

	// Few are held, since a full window would hold up the barrier.
	if c.hello.has("late-pubcomp") && len(c.held) == 0 && !isProbe {
		c.held = append(c.held, heldAck{Packet: &mqtt.Pubcomp{PacketID: p.PacketID}})
		return
	}
	c.send(&mqtt.Pubcomp{PacketID: p.PacketID})
}

func (c *connection) receive(p *mqtt.Publish) {
	if p.TopicAlias != 0 {
		p.Topic = cmp.Or(p.Topic, c.aliasesIn[p.TopicAlias])
		c.aliasesIn[p.TopicAlias] = p.Topic
	}
	if p.Topic == c.player.markerTopic() {
		c.marker = string(p.Payload)
		return
	}
	if p.Topic == c.probeTopic() {
		c.probeID = p.PacketID
		c.probed = true
		c.acknowledge(&mqtt.Pubrec{PacketID: p.PacketID})
		return
	}
	if p.PacketID == c.probeID {
		c.probeID = 0 // a new session uses it again
	}
	if c.leaving {
		return
	}

	m := newMessage(c.player.space, p)
	m.beforeSuback = c.requests[c.lastID] == mqtt.TypeSuback
	c.player.deliver(c.hello.client, m)
	if p.QoS == 0 {
		return
	}

	var ack mqtt.Packet = &mqtt.Puback{PacketID: p.PacketID}
	if p.QoS == 2 {
		ack = &mqtt.Pubrec{PacketID: p.PacketID}
	}
	if c.hello.has("picky") && strings.HasPrefix(m.payload, "hard") {
		c.held = append(c.held, heldAck{ack, m})
		return
	}
	c.acknowledge(ack)
}

func (c *connection) acknowledge(ack mqtt.Packet) {
	c.send(ack)
	if pubrec, ok := ack.(*mqtt.Pubrec); ok {
		c.unreleased[pubrec.PacketID] = true
	}
	if ack.Type() == mqtt.TypePuback && c.hello.has("acks-twice") {
		c.send(ack)
	}

	// A busy broker takes long to read a flood's acknowledgements. Its answers show that it moves.
	c.acks++
	if c.acks%500 == 0 {
		c.send(&mqtt.Pingreq{})
	}
}

// acknowledgeHeld sends the acknowledgements that were held back.
func (c *connection) acknowledgeHeld(backwards bool) {
	if backwards {
		slices.Reverse(c.held)
	}
	for _, ack := range c.held {
		c.acknowledge(ack.Packet)
	}
	c.held = nil
}

// acknowledgeSingly does the same with a write for each, and waits until the broker has read it.
func (c *connection) acknowledgeSingly() {
	for _, ack := range c.held {
		c.acknowledge(ack.Packet)
		c.ping()
	}
	c.held = nil
}

// ping returns when the broker has read all that the connection has sent.
func (c *connection) ping() {
	c.requests[pingID] = mqtt.TypePingresp
	c.send(&mqtt.Pingreq{})
	c.awaitAnswers()
}

// number gives a message its packet identifier, if it needs one.
func (c *connection) number(m *mqtt.Publish) {
	switch m.QoS {
	case 1:
		m.PacketID = c.expect(mqtt.TypePuback)
	case 2:
		m.PacketID = c.expect(mqtt.TypePubrec)
	}
}
