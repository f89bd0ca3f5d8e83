package api

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestUnorderedTopicsAreSetWatchedAndTraced(t *testing.T) {
	t.Parallel()
	patient := []cluster.Program{{Flags: []string{"--node-timeout=10m"}}}
	c, nodes := start(t, cluster.Config{Nodes: 2, Followers: 1, Programs: slices.Repeat(patient, 3)})
	a, b := nodes[0], nodes[1]

	a.expect("PUT /v1/unordered", `{"filters": ["poses/#"]}`, 200, "history misses")
	a.expect("PUT /v1/unordered", `{"filters": ["$SYS/#"]}`, 400, "always ordered")
	a.expect("PUT /v1/unordered", `{}`, 400, "filters")
	b.as(viewer).awaitMatch("/v1/unordered", "poses/#")

	watched := b.watch("")
	a.expect("POST /v1/traces", `{"name": "t", "type": "topic", "topic": "poses/#", "max_messages": 500}`, 200, "")
	robot := a.enter(mqtt.Connect{ClientID: "robot"})
	publishUntilTraced := func(p *mqtt.Publish, pattern string) {
		a.Await("a trace of "+pattern, func() bool {
			if err := robot.Send(p); err != nil {
				t.Fatal(err)
			}
			_, answer := a.send("GET /v1/traces/t", "")
			return regexp.MustCompile(pattern).Match(answer)
		})
	}

	// The steps of one message are one JSON array.
	publishUntilTraced(&mqtt.Publish{Topic: "poses/7"}, `"bypassed"[^]]*"to node 1"[^]]*"from node 0"[^]]*"written"`)
	m := watched()
	for m.Index != 0 { // it was published before the node had its routes
		m = watched()
	}
	equal(t, "a watcher is told that it is unordered", m.Unordered, true)

	publishUntilTraced(&mqtt.Publish{Topic: "poses/7", Retain: true}, `(?i)"fallback"[^}]*retain[^]]*"applied"`)
	a.awaitMatch("/metrics", `foxmq_unordered_fallbacks_total{cause="retain"} [1-9]`)
	b.awaitMatch("/metrics", `foxmq_unordered_received_total [1-9]`)
	a.expect("POST /v1/publish", `{"topic": "poses/7"}`, 200, `"index"`)
	a.expect("GET /metrics", "", 200, `foxmq_unordered_fallbacks_total{cause="position"} 1`)

	// The follower counts as living until the node timeout.
	nodes[2].sync()
	c.Kill(2)
	b.awaitMatch("/status", "no route to node 256")
	a.Await("a warning about another member's routes", func() bool {
		_, answer := a.send("PUT /v1/unordered", `{"filters": ["#"]}`)
		return strings.Contains(string(answer), "of node 1 have no route to node 256")
	})
}
