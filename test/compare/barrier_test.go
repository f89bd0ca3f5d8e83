package compare

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// settle returns when the broker has handled all that the clients have sent, and they have received
// all that follows from it. It relies on order alone, never on time. Acknowledgements can release
// further messages, so it repeats until no client had anything to send.
func (p *player) settle() {
	for p.failure == nil {
		for _, c := range p.connections() {
			for c.busy && !c.closed {
				c.flushAcks()
				c.confirm("barrier/nobody", "")
			}
		}
		p.noteEnds()
		p.mark()

		if !slices.ContainsFunc(p.connections(), func(c *connection) bool { return c.busy || c.closed }) {
			return
		}
	}
}

// settleFully is like settle, but also waits for what FoxMQ's queues and groups do by themselves.
func (p *player) settleFully() {
	p.settle()
	if p.setup != extended {
		return
	}

	// A node asks for a keyed group's backlog while it writes to a member. A packet that the member
	// sends after the marker is ordered behind that request.
	if p.hasKeyedGroup {
		for _, c := range p.connections() {
			c.busy = true
		}
		p.settle()
	}
	p.awaitQueue()
}

// confirm publishes at QoS 1, and waits for PUBACK. The connection's earlier packets have then
// taken effect too.
func (c *connection) confirm(topic, payload string) {
	c.awaitAnswers()
	c.requests[barrierID] = mqtt.TypePuback
	c.send(&mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: barrierID})
	c.busy = false
	c.awaitAnswers()
}

// flushAcks makes a worker's acknowledgements take effect before its next packet, since they decide
// who gets the next job. Those of other messages matter that early only at a quota.
func (c *connection) flushAcks() {
	if c.player.setup != extended || c.flushed == c.acks {
		return
	}

	c.flushed = c.acks
	if c.player.hasQuota {
		c.reportAcks()
	} else {
		c.ping()
	}
}

// reportDelay is how long a FoxMQ node collects a client's acknowledgements.
const reportDelay = 100 * time.Millisecond

// reportAcks makes a FoxMQ node submit the acknowledgements that it has collected. Any further one
// does that, once the delay has passed. Unlike a probe, it needs no room and no persistent session.
func (c *connection) reportAcks() {
	c.ping()
	time.Sleep(reportDelay)
	c.send(strays["puback"]...)
	c.ping()
}

// noteEnds forgets the closed connections, once their ends have taken effect.
func (p *player) noteEnds() {
	for name, c := range p.clients {
		if c.online() {
			continue
		}

		delete(p.clients, name)
		if !kit.Comes(*patience, func() bool { return p.broker.hasEnded(c.id) }) {
			p.failure = fmt.Errorf("%s is closed, but still counts as connected", name)
		}
		if c.hello.number("session") == 1 || c.hello.number("delay") == 1 {
			p.expiring = true
		}
	}
}

func (p *player) markerTopic() string { return "barrier/" + string(p.space) }

// mark sends a marker to all clients, and lets each read up to it.
func (p *player) mark() {
	p.markers++
	marker := strconv.Itoa(p.markers)
	p.director.confirm(p.markerTopic(), marker)
	if p.director.closed {
		p.failure = errors.New("the connection that publishes the markers has ended")
		return
	}

	for _, c := range p.connections() {
		c.readUntil(func() bool { return c.marker == marker })
	}
}

// awaitAcknowledged returns when a connection's acknowledgements have taken effect, which FoxMQ
// delays. It sends the client a message at QoS 2, whose PUBREL comes only after that.
func (p *player) awaitAcknowledged(c *connection) {
	probe := &mqtt.Publish{Topic: c.probeTopic(), QoS: 2, PacketID: barrierID}
	p.director.requests[barrierID] = mqtt.TypePubrec
	p.director.send(probe)
	p.director.awaitAnswers()

	c.probed = false
	c.readUntil(func() bool { return c.probed })
	c.confirm("barrier/nobody", "")
}

func (c *connection) probeTopic() string { return c.player.markerTopic() + "/" + c.hello.client }

// joinBarriers subscribes to the markers and probes.
func (c *connection) joinBarriers() {
	c.requests[barrierID] = mqtt.TypeSuback
	c.send(&mqtt.Subscribe{
		PacketID:      barrierID,
		Subscriptions: []mqtt.Subscription{{Filter: c.player.markerTopic()}, {Filter: c.probeTopic(), QoS: 2}},
	})
}
