package compare

import (
	"bufio"
	"cmp"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
)

// Intervals in scripts are 1 s, or longer than any test. The step that starts a short one lasts
// until it has surely ended, so a slow machine changes nothing. Both brokers may add a second.
const surelyExpired = 3500 * time.Millisecond

// player plays a script against one broker.
type player struct {
	broker   *broker
	setup    setup
	detailed bool // the other broker is a FoxMQ too, so answers are noted with all their details
	space    namespace
	clients  map[string]*connection
	director *connection // publishes the markers of barriers
	markers  int

	aliases       aliases
	queue         queue
	hasQuota      bool
	hasKeyedGroup bool

	// These are about the current step.
	inboxes  map[string]*inbox
	expiring bool  // a short interval has begun
	failure  error // the script cannot go on

	cutProbes map[string]uint16 // by client: a probe that a close has interrupted, whose PUBREL is still due
}

func (c comparison) newPlayer(b *broker, space namespace) *player {
	p := &player{
		broker: b, setup: c.setup, detailed: c.release != "", space: space,
		clients: map[string]*connection{}, inboxes: map[string]*inbox{}, cutProbes: map[string]uint16{},
		aliases: aliases{space: space},
		queue:   queue{failures: map[string]int{}, blamed: map[string]bool{}},
	}

	login := strings.Fields(when(c.setup != extended, "user=admin"))
	p.director = p.open(step{"director", "connect", login})
	return p
}

func (p *player) close() {
	for _, c := range append(p.connections(), p.director) {
		if c.online() {
			c.Close()
		}
	}
}

func (p *player) connections() []*connection {
	return container.Map(slices.Sorted(maps.Keys(p.clients)), func(name string) *connection { return p.clients[name] })
}

func (p *player) inbox(client string) *inbox {
	if p.inboxes[client] == nil {
		p.inboxes[client] = &inbox{}
	}
	return p.inboxes[client]
}

// deliver notes a message. MQTT leaves open which member of a group gets one, so those below jobs/
// count for the group, without what depends on the member.
func (p *player) deliver(client string, m message) {
	if strings.HasPrefix(m.topic, "jobs/") {
		client = "the group"
		m.properties = ""
	}
	in := p.inbox(client)
	in.messages = append(in.messages, m.withoutPosition())
}

// play does one step, and waits for all that follows from it.
func (p *player) play(s step) {
	clear(p.inboxes)
	if p.failure != nil {
		return
	}

	p.act(p.aliases.resolve(s))
	p.settleFully()
	if p.expiring {
		p.expiring = false
		time.Sleep(surelyExpired)
		p.mark() // wakes an idle Mosquitto, which looks at its timers after the packets
		p.settle()
	}

	for _, client := range slices.Sorted(maps.Keys(p.inboxes)) {
		p.inboxes[client].rewrite(p.aliases.replace)
	}
}

func (p *player) act(s step) {
	if s.client == operator {
		p.operate(s)
		return
	}

	c := p.clients[s.client]
	if c == nil && !s.connects() {
		p.inbox(s.client).answers = []string{"closed"} // by this broker alone, with an excuse
		return
	}

	switch s.verb {
	case "connect":
		p.connect(s)
	case "publish":
		p.publish(c, s)
	case "burst":
		p.burst(c, s)
	case "interrupt":
		p.interrupt(s)
	case "subscribe":
		p.subscribe(c, s)
	case "unsubscribe":
		filters := container.Map(s.all("filter"), p.space.add)
		c.send(sloppy{&mqtt.Unsubscribe{PacketID: c.expect(mqtt.TypeUnsuback), Filters: filters}, s})
	case "ack":
		c.acknowledgeHeld(s.has("backwards"))
	case "finish", "reject":
		p.work(c, s)
	case "stray":
		c.send(strays[s.text("packet")]...)
	case "disconnect", "drop":
		p.leave(c, s)
	default:
		p.failure = fmt.Errorf("unknown verb %q", s.verb)
	}
}

// strays are acknowledgements of nothing, as a client sends them that has outlived its session.
var strays = map[string][]mqtt.Packet{
	"puback":  {&mqtt.Puback{PacketID: 40000}},
	"pubrec":  {&mqtt.Pubrec{PacketID: 40000}},
	"pubrel":  {&mqtt.Pubrel{PacketID: 40000}},
	"pubcomp": {&mqtt.Pubcomp{PacketID: 40000}},
}

// open makes a connection, and waits until it is admitted or closed.
func (p *player) open(s step) *connection {
	conn, err := p.broker.dial(s.number("node"))
	if err != nil {
		p.failure = err
		return nil
	}

	hello := p.space.connect(s)
	c := &connection{
		player: p, hello: s, id: hello.ClientID,
		requests: map[uint16]mqtt.Type{}, unreleased: map[uint16]bool{},
		aliasesIn: map[uint16]string{}, aliasesOut: map[uint16]string{},
	}
	c.Peer = kit.NewPeer(flushing{conn.(*net.TCPConn), c}, hello.Version)
	c.reader = mqtt.NewReader(bufio.NewReader(c.Conn), hello.Version, math.MaxInt)
	if p.broker.admin == "" {
		c.reader.Lenient() // only FoxMQ must keep to the specification
	}

	c.send(sloppy{hello, s})
	if s.has("early") {
		c.send(&mqtt.Publish{Topic: p.space.add(s.text("early")), Payload: []byte("early")})
	}
	c.readUntil(func() bool { return c.admitted })
	return c
}

func (p *player) connect(s step) {
	old := p.clients[s.client]
	switch {
	case old.online() && s.has("hasty"):
		old.acknowledgeSingly()
	case old.online() && p.detailed:
		old.reportAcks()
		old.confirm("barrier/nobody", "")
	case old.online():
		p.awaitAcknowledged(old)
	}

	c := p.open(s)
	if !c.online() {
		return
	}

	c.probeID = p.cutProbes[s.client]
	delete(p.cutProbes, s.client)
	if old.online() {
		old.awaitEnd()
		c.probeID = old.probeID // its PUBREL may come again
	}
	p.clients[s.client] = c

	if s.has("meanwhile") {
		p.director.confirm(p.space.add(s.text("meanwhile")), "meanwhile"+s.text("say"))
	}
	if s.number("keepalive") == 1 {
		c.awaitEnd()
		return
	}
	c.joinBarriers()
	if s.has("filter") {
		p.join(c, s)
	}

	// A full session may close the connection as soon as its backlog is acknowledged.
	if s.has("meanwhile") {
		p.settle()
		p.awaitAcknowledged(c)
		if c.closed {
			p.cutProbes[s.client] = c.probeID
		}
	}
}

// join subscribes within the step "connect", once all that follows from the connection has happened.
func (p *player) join(c *connection, s step) {
	if s.has("resume") {
		p.settleFully()
	} else {
		p.settle() // jobs that are kept for the client rest until it has subscribed
	}
	p.subscribe(c, s)
}

func (p *player) subscribe(c *connection, s step) {
	p.hasKeyedGroup = p.hasKeyedGroup || slices.ContainsFunc(s.all("filter"), isKeyed)
	c.details = c.details || s.has("foxmq-job")

	request := p.space.subscribe(s)
	request.PacketID = c.expect(mqtt.TypeSuback)
	c.send(sloppy{request, s})
}

func (p *player) publish(c *connection, s step) {
	m := p.space.publish(s)
	c.number(m)
	if m.TopicAlias != 0 && c.hello.version() == mqtt.V5 {
		known := c.aliasesOut[m.TopicAlias] == m.Topic
		c.aliasesOut[m.TopicAlias] = m.Topic
		if known {
			m.Topic = ""
		}
	}
	c.send(sloppy{m, s})

	if s.has("twice") {
		again := *m
		again.Dup = true
		c.send(&again)
	}
	p.expiring = m.HasExpiry && m.Expiry <= 1
}

// burst publishes numbered messages without waiting for each. They take the step's QoS in turn.
func (p *player) burst(c *connection, s step) {
	const window = 400 // fits the queues and sockets of subscribers, which do not read meanwhile

	template := *p.space.publish(s)
	levels := cmp.Or(s.text("qos"), "0")
	for i := 0; i < s.number("count") && c.online() && p.failure == nil; i++ {
		m := template
		m.Payload = fmt.Appendf(nil, "%s-%05d", template.Payload, i)
		m.QoS = levels[i%len(levels)] - '0'
		c.number(&m)
		c.send(&m)
		if i%window == window-1 {
			p.settle()
		}
	}
}

// interrupt publishes at QoS 2, loses the connection before PUBREL, and repeats the PUBLISH on the
// next node.
func (p *player) interrupt(s step) {
	with := func(options ...string) step { return step{s.client, s.verb, slices.Concat(s.options, options)} }

	for _, attempt := range [][2]step{{with("no-pubrel"), s}, {with("node=1"), with("dup")}} {
		p.connect(attempt[0])
		if c := p.clients[s.client]; c.online() {
			p.publish(c, attempt[1])
			p.settle()
			p.leave(c, step{verb: "drop"})
			p.noteEnds()
		}
	}
}

func (p *player) leave(c *connection, s step) {
	if s.has("last") {
		c.send(&mqtt.Publish{Topic: p.space.add(s.text("last")), Payload: []byte("last")})
	}
	if s.verb == "disconnect" {
		bye := &mqtt.Disconnect{HasSessionExpiry: s.has("session"), SessionExpiry: uint32(s.number("session"))}
		bye.UserProperties = s.properties()
		if s.has("with-will") {
			bye.Code = 0x04
		}
		c.send(bye)
	}

	c.flush()
	c.Conn.(flushing).CloseWrite()
	c.awaitEnd()
}
