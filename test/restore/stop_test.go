package restore

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestStop: what a node leaves in its directory that is stopped in good order has everything that
// was acknowledged by any node before, though this one hung at that time and has no clients.
func TestStop(t *testing.T) {
	c := cluster.Start(t, 4, "--node-timeout", "10m")
	publisher, err := client.Dial(t.Context(), c.Nodes[0].MQTT, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer publisher.Close()
	c.Pause(3)
	for range 20 {
		if err := publisher.Publish(t.Context(), "topic", []byte("payload"), 1, true); err != nil {
			t.Fatal(err)
		}
	}
	acknowledged, err := c.Status(0)
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(50*time.Millisecond, func() { c.Resume(3) })
	c.Terminate(3)
	c.Kill(0, 1, 2)
	c.Restart(3)
	c.WaitReason(3, "no quorum")
	if s, err := c.Status(3); err != nil || s.Node.Index < acknowledged.Node.Index {
		t.Errorf("up to index %d was acknowledged, and the node has %d: %v", acknowledged.Node.Index, s.Node.Index, err)
	}
}
