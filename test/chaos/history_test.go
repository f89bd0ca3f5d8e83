package chaos

import (
	"slices"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A node that was cut off while more passed than its peers keep for it, and has never stopped,
// returns by their state. What its clients have received is not contradicted: their connections
// end, and nothing comes to them that skips something.
func TestPartitionBeyondWhatPeersKeep(t *testing.T) {
	onlyLong(t)
	c := cluster.New(t, cluster.Config{Nodes: nodes, Behind: true, Seed: seed()})
	var mu sync.Mutex
	var got []string
	kit.Subscribe(t, kit.Dial(t, c.Nodes[3].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, string(p.Payload[:min(20, len(p.Payload))]))
	}}), "#", 2)
	say(t, c, 0, "before 0")
	say(t, c, 3, "before 1")
	c.Network.Partition(3)
	c.Flood(0)
	c.Network.Heal()
	c.WaitReason(3, "lost")
	c.Nodes[3].ExpectSaidOnce("missing events are gone from all peers")
	c.WaitReady(3)
	say(t, c, 3, "after 0")
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(got, []string{"before 0", "before 1"}) {
		t.Errorf("clients of the lost node received %.100q", got)
	}
}

// say publishes a message on a node and waits until it is acknowledged.
func say(t *testing.T, c *cluster.Cluster, node int, payload string) {
	t.Helper()
	p := kit.Dial(t, c.Nodes[node].MQTT, client.Options{})
	defer p.Disconnect()
	kit.Publish(t, p, "chaos/say", payload, 2, false)
}
