package lives

import (
	"bytes"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// A client asks a node that is cut off for a claim, gives up, and gets the name on another node.
// When the first node returns, it orders the old request, which has the holder's key. That must not
// pass the name on, since the holder may not notice the takeover for a lease.
func TestAStaleResumeFreesNoName(t *testing.T) {
	for name, awaitsConnack := range map[string]bool{"after CONNACK": true, "before CONNACK": false} {
		t.Run(name, func(t *testing.T) {
			runThin(t, bandwidth{}, time.Millisecond, func(c *thinCluster) { c.resumeTooLate(awaitsConnack) })
		})
	}
}

func (c *thinCluster) resumeTooLate(awaitsConnack bool) {
	away := c.hosts[3:]
	cut := func(cuts int) {
		c.network.change(away, c.hosts, func(l *link) { l.cuts = cuts })
		c.network.change(c.hosts, away, func(l *link) { l.cuts = cuts })
	}

	cut(1)
	if awaitsConnack {
		c.sleep(7 * time.Second) // a node that knows that it has no quorum answers at once
	}
	stale := c.askForClaim(away[0], "leader", awaitsConnack)
	c.sleep(time.Second)
	stale.Close()

	if !holdsWithin(c.askForClaim(c.hosts[0], "leader", true), time.Second) {
		c.fatalf("a free name is not granted")
	}
	rival := c.askForClaim(c.hosts[1], "rival", true)

	cut(0)
	c.awaitReady()
	if holdsWithin(rival, 5*time.Second) {
		c.errorf("the rival holds within the leader's lease")
	}
}

// askForClaim connects a client with a lease of two minutes, and subscribes with foxmq-resume.
func (l *life) askForClaim(h *host, clientID string, awaitsConnack bool) *kit.Peer {
	conn, err := h.dialMQTT(l.ctx)
	l.check(err)
	p := kit.NewPeer(conn, mqtt.V5)

	l.check(p.Send(&mqtt.Connect{Version: mqtt.V5, ClientID: clientID, CleanStart: true, KeepAlive: 60}))
	if awaitsConnack {
		_, err = p.Next()
		l.check(err)
	}

	l.check(p.Send(&mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: "$foxmq/claim/name"}},
		UserProperties: mqtt.UserProperties{}.Add("foxmq-resume", "the key of the "+clientID),
	}))
	return p
}

// holdsWithin reports whether a client is told in time that it holds a name.
func holdsWithin(p *kit.Peer, d time.Duration) bool {
	p.SetReadDeadline(time.Now().Add(d))
	for {
		packet, err := p.ReadPacket()
		if err != nil {
			return false
		}
		if m, ok := packet.(*mqtt.Publish); ok && bytes.Contains(m.Payload, []byte(`"held"`)) {
			return true
		}
	}
}
