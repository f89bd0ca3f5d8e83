package traitor

import (
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A member keeps its connections and does nothing else. The others end the connections of its
// clients all the same.
func TestAMemberThatOnlyKeepsItsConnectionLosesItsClients(t *testing.T) {
	c := cluster.Start(t, 4, "--node-timeout", "3s")
	wills := make(chan struct{}, 1)
	witness := kit.Dial(t, c.Nodes[0].MQTT, client.Options{OnMessage: func(*mqtt.Publish) { wills <- struct{}{} }})
	kit.Subscribe(t, witness, "gone", 1)
	kit.Dial(t, c.Nodes[self].MQTT, client.Options{Will: &mqtt.Will{Topic: "gone"}})
	c.Kill(self)
	defer newTraitor(t, c).attack(t.Context(), attack{run: once(nil)})()
	kit.Publish(t, witness, "other", "", 1, false) // its last report may have been up to date
	kit.Await(t, "the will", func() bool { return len(wills) == 1 })
	for _, node := range honest {
		kit.Await(t, "it to be connected and unresponsive", func() bool {
			return c.Metrics(node).Of("node_peer_unresponsive", self) == 1
		})
	}
}
