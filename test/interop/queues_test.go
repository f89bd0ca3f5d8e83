package interop

import (
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func testMosquittoQueue(t *testing.T, c *cluster.Cluster) {
	kit.Await(t, "the level that has queues", func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.Level.Level >= 6
	})
	command(t, nil, need(t, "mosquitto_sub"), "-p", port(c.Nodes[0].MQTT),
		"-q", "1", "-E", "-t", "$queue/mosquitto/queued/#")
	publish(t, c, 1, "-t", "queued/1", "-m", "first")
	publish(t, c, 2, "-t", "queued/2", "-m", "second")
	start(t, "mosquitto_sub", "-p", port(c.Nodes[3].MQTT), "-v", "-t", "$queue/mosquitto").prints("queued/1 first",
		"queued/2 second")
}
