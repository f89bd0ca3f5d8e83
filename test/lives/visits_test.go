package lives

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// A device with a fixed client id connects, publishes at QoS 0, disconnects and comes again at once
// to the next node. Its CONNECT is then often ordered before its last message.
func TestQuickReconnectsLoseNothing(t *testing.T) {
	runThin(t, bandwidth{}, time.Millisecond, func(c *thinCluster) {
		var got atomic.Int64
		conn, err := c.hosts[0].dialMQTT(c.ctx)
		c.check(err)
		watcher, err := client.Connect(c.ctx, conn, client.Options{OnMessage: func(*mqtt.Publish) { got.Add(1) }})
		c.check(err)
		c.check(watcher.Subscribe(c.ctx, "device", 0))

		const visits = 100
		for i := range visits {
			conn, err := c.hosts[i%len(c.hosts)].dialMQTT(c.ctx)
			c.check(err)
			device, _, err := kit.EnterThrough(conn, &mqtt.Connect{
				Version: mqtt.V5, ClientID: "device", CleanStart: true,
			})
			c.check(err)
			c.check(device.Send(&mqtt.Publish{Topic: "device", Payload: fmt.Append(nil, i)}, &mqtt.Disconnect{}))
			conn.Close()
		}

		c.sleep(5 * time.Second)
		if got.Load() != visits {
			c.errorf("%d of %d messages arrive", got.Load(), visits)
		}
	})
}
