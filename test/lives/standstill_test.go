package lives

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// Two members have fast clocks, so consensus time depends on which member is missing.
func TestWillsOfTakeoversSurviveTheJumpAfterAStandstill(t *testing.T) {
	const skew = 40 * time.Second

	runWithFollower(t, func(c *thinCluster, follower *host) {
		fast, slow := c.hosts[:2], c.hosts[2:4]
		for _, h := range fast {
			c.kill(h)
			c.setSkew(h, skew)
			h.start()
			c.awaitReady()
		}
		swap := func(returning, leaving *host) {
			returning.start()
			c.awaitReady()
			c.kill(leaving)
		}
		connect := func() {
			for _, h := range []*host{slow[1], follower} {
				will := &mqtt.Will{Topic: h.name, Payload: []byte("x"), Retain: true, HasExpiry: true, Expiry: 30}
				device := h.dialRaw(c.ctx, &mqtt.Connect{ClientID: h.name, CleanStart: true, Will: will})
				if awaitPacket[*mqtt.Connack](device, kit.Patience) == nil {
					c.fatalf("%s admits no client", h)
				}
			}
			c.sleep(time.Second)
		}

		c.kill(slow[0])
		connect()
		swap(slow[0], fast[0])
		c.sleep(skew)
		connect()
		swap(fast[0], slow[0])

		var received atomic.Int64
		watcher := c.dialWith(slow[1], client.Options{OnMessage: func(*mqtt.Publish) { received.Add(1) }})
		c.check(watcher.Subscribe(c.ctx, "+", 0))
		c.sleep(time.Second)
		if got := received.Load(); got != 2 {
			c.errorf("%d wills are retained, want 2", got)
		}
	})
}
