package upgrade

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// What is published at a node of the release is traced from where it arrives, and the trace names
// that node.
func TestTraceBesideTheRelease(t *testing.T) {
	c := cluster.New(t, cluster.Config{Nodes: 4, Programs: []cluster.Program{{}, {Path: cluster.Release(t, "0.1.0")}}})
	n := c.Nodes[0]
	n.Request(n.Token(), "POST", "/v1/traces", trace.Spec{Name: "t", Type: "clientid", ClientID: "pub"})
	kit.Publish(t, kit.Dial(t, c.Nodes[1].MQTT, client.Options{ClientID: "pub"}), "a", "x", 1, false)
	var log trace.Log
	n.Await("the message, and the node of the release", func() bool {
		_, text := n.Request(n.Token(), "GET", "/v1/traces/t", nil)
		return json.Unmarshal(text, &log) == nil && log.Count == 1 && len(log.Silent) > 0 &&
			strings.Contains(log.Silent[0].Reason, "older release")
	})
	if m := log.Messages[0]; m.Event.Creator != 1 || m.Steps[0].Kind != trace.Arrived {
		t.Errorf("%+v", m)
	}
}
