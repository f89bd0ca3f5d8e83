package e2e

import (
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestThreeOfFourMachinesAreReplaced: three nodes start with empty disks, while the fourth runs or
// before it does. It has everything, and they get it from there.
func TestThreeOfFourMachinesAreReplaced(t *testing.T) {
	c := cluster.Start(t, 4)
	p := kit.Dial(t, c.Nodes[0].MQTT, client.Options{ClientID: "publisher"})
	kit.Publish(t, p, "retained", "kept", 1, true)
	kit.ExpectRetained(t, c.Nodes[3].MQTT, "retained", "kept") // it was acknowledged when three had it
	c.Kill(0, 1, 2)
	startEmpty(c, 0, 1, 2)
	expectRetained(t, c)

	c.Kill(0, 1, 2, 3)
	startEmpty(c, 0, 1, 2)
	for i := range 3 {
		c.WaitReason(i, "waiting for member 3 to found the cluster")
	}
	c.Restart(3)
	expectRetained(t, c)
}

// startEmpty starts nodes that have ended without what is on their disks.
func startEmpty(c *cluster.Cluster, nodes ...int) {
	for _, i := range nodes {
		c.Wipe(i)
		c.Restart(i)
	}
}

// expectRetained waits until all nodes are ready, and expects each to have the retained message.
func expectRetained(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for i, node := range c.Nodes {
		c.WaitReady(i)
		kit.ExpectRetained(t, node.MQTT, "retained", "kept")
	}
}
