package history_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// anonymousHold returns what the anonymous clients hold of one of the node's own pools.
func anonymousHold(t *testing.T, n *cluster.Node, pool string) int64 {
	var list admin.AccountList
	_, answer := n.Request(n.Token(), http.MethodGet, "/v1/quotas", nil)
	must(t, json.Unmarshal(answer, &list))
	for _, a := range list.NodeAccounts {
		if a.Name == "" {
			return a.Held[pool]
		}
	}
	return 0
}

// Anonymous readers take all the memory for batches by acknowledging nothing, and then all places
// by waiting for the future. Bob reads a short and a large message all the same.
func TestGreedyReadersLeaveRoom(t *testing.T) {
	t.Parallel()
	t.Run("local", func(t *testing.T) { greedyReadersLeaveRoom(t, func(int) string { return "" }) })
	t.Run("persistent", func(t *testing.T) {
		greedyReadersLeaveRoom(t, func(i int) string { return fmt.Sprint("eve", i) })
	})
}

func greedyReadersLeaveRoom(t *testing.T, clientID func(int) string) {
	const batches, large, slow, places = 16 << 20, 256 << 10, 80, 1024
	files := map[string]string{
		"users.toml": fmt.Sprintf("[users.bob]\npassword-hash = %q\n", users.Hash([]byte("secret"))),
	}
	c := start(t, cluster.Config{Nodes: 1, Files: files}, "--keep-stream", "1h",
		"--max-queued-bytes-total", fmt.Sprint(2*batches))
	n, p := c.Nodes[0], kit.Dial(t, c.Nodes[0].MQTT, client.Options{})
	kit.Publish(t, p, "bob/short", "hello", 1, false)
	for _, topic := range []string{"bob/large", "eve/1", "eve/2", "eve/3"} {
		kit.Publish(t, p, topic, strings.Repeat("x", large), 1, false)
	}

	var greedy []reader
	join := func(count int, from string) {
		for range count {
			r := enter(t, c, clientID(len(greedy)))
			r.subscribe("eve/#", from)
			greedy = append(greedy, r)
		}
	}
	join(slow, "0")
	kit.Await(t, "the batches to fill their share", func() bool {
		return anonymousHold(t, n, "node_history_bytes") > batches/8*7-2*large
	})
	join(places-slow, "2200-01-01T00:00:00Z")
	kit.Await(t, "the readers to fill their share", func() bool {
		return anonymousHold(t, n, "node_history_readers") == places
	})
	late := enter(t, c, "")
	late.subscribe("eve/#", "0")
	late.expect("SUBACK 83 too many")

	for _, expiry := range []uint32{0, 60} {
		bob := kit.Connect(t, n.MQTT, mqtt.Connect{
			ClientID: "bob", SessionExpiry: expiry, Username: "bob", Password: []byte("secret"),
		})
		r := reader{bob, t}
		r.subscribe("bob/#", "0")
		r.expect("bob/short", "bob/large")
		bob.Close()
	}
	if held := anonymousHold(t, n, "node_history_bytes"); held > batches/8*7 {
		t.Errorf("the batches have %d bytes", held)
	}

	for _, r := range greedy[1:] {
		r.Close()
	}
	greedy[0].expect("eve/1", "eve/2", "eve/3")
	kit.Await(t, "all to be given back", func() bool {
		return anonymousHold(t, n, "node_history_readers")+anonymousHold(t, n, "node_history_bytes") == 0
	})
}
