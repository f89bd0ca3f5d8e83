// Package members changes the members of clusters of real nodes, as operators do.
package members

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// start starts a cluster, and waits until its members can change.
func start(t *testing.T, config cluster.Config) *cluster.Cluster {
	t.Helper()
	c := cluster.New(t, config)
	for _, i := range c.Present() {
		c.Nodes[i].AwaitList(1)
	}
	return c
}

// retain has a node retain a payload on the topic kept.
func retain(t *testing.T, n *cluster.Node, payload string) {
	t.Helper()
	c := kit.Dial(t, n.MQTT, client.Options{})
	kit.Publish(t, c, "kept", payload, 1, true)
	c.Disconnect()
}

// expectList waits until the nodes are members of a list, and checks that they retain the payload.
func expectList(t *testing.T, c *cluster.Cluster, list uint64, payload string, nodes ...int) {
	t.Helper()
	for _, i := range nodes {
		c.Nodes[i].AwaitList(list)
		kit.ExpectRetained(t, c.Nodes[i].MQTT, "kept", payload)
	}
}

// expectSays runs foxmq members, which must say a text.
func expectSays(t *testing.T, c *cluster.Cluster, at []int, text string, args ...string) {
	t.Helper()
	if out, err := c.Members(at, args...); !strings.Contains(out, text) {
		t.Fatalf("foxmq members %v does not say %q: %v\n%s", args, text, err, out)
	}
}
