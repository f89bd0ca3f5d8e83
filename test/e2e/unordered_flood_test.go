package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// Each node has a publisher that sends as fast as it can, a subscriber to all of that, the holder of a
// claim, and a publisher of ordered messages. With FOXMQ_LONG, the flood outlasts lease and node timeout.
func TestOrderedMessagesGoOnBesideAnUnorderedFlood(t *testing.T) {
	lasts, keepAlive := time.Second, uint16(60)
	if os.Getenv("FOXMQ_LONG") != "" {
		lasts, keepAlive = 20*time.Second, 5
	}
	c := cluster.New(t, cluster.Config{Nodes: 4, Followers: 1, Files: map[string]string{
		"permissions.toml": "default = 'allow'\n[[permissions.'*'.topic]]\n" +
			"filter = '$foxmq/claim/#'\nallowed = ['subscribe']\n",
	}})
	list := map[string]any{"filters": []string{"flood/#"}}
	if code, answer := c.Nodes[0].Request(c.Nodes[0].Token(), http.MethodPut, "/v1/unordered", list); code >= 300 {
		t.Fatalf("setting the list gives %d: %s", code, answer)
	}

	var watchers []*kit.Sequences
	var holders, publishers []*client.Client
	var notices atomic.Int64
	for i, n := range c.Nodes {
		holder := kit.Dial(t, n.MQTT, client.Options{
			KeepAlive: keepAlive, Ping: true, OnMessage: func(*mqtt.Publish) { notices.Add(1) },
		})
		kit.Subscribe(t, holder, fmt.Sprint("$foxmq/claim/name", i), 0)
		holders = append(holders, holder)
		publishers = append(publishers, kit.Dial(t, n.MQTT, client.Options{}))
		watchers = append(watchers, kit.WatchSequences(t, n.MQTT, "flood/#"))
	}
	kit.Await(t, "all claims are held", func() bool { return notices.Load() == int64(len(holders)) })
	for i, n := range c.Nodes {
		go floodUntilClosed(kit.Connect(t, n.MQTT, mqtt.Connect{CleanStart: true}), fmt.Sprint("flood/", i))
	}

	for i := range c.Nodes {
		kit.Await(t, fmt.Sprint("the flood of node ", i), func() bool {
			_, unordered := watchers[(i+1)%len(watchers)].Count(fmt.Sprint("flood/", i))
			return unordered > 0
		})
	}
	var longest time.Duration
	for began := time.Now(); time.Since(began) < lasts; {
		for _, p := range publishers {
			sent := time.Now()
			kit.Publish(t, p, "order", "x", 1, false)
			longest = max(longest, time.Since(sent))
		}
	}
	t.Logf("an ordered message has waited up to %v", longest)

	// A node closes a holder whose lease it cannot renew.
	for i, holder := range holders {
		kit.Must(t, holder.Subscribe(kit.Context(t), "nothing", 0))
		if strings.Contains(c.Nodes[i].Said(), "declared dead") {
			t.Errorf("node %d has seen a node declared dead", i)
		}
	}
}

func floodUntilClosed(r *kit.Raw, topic string) {
	packets := make([]mqtt.Packet, 100)
	for next := 0; ; next += len(packets) {
		for i := range packets {
			packets[i] = &mqtt.Publish{Topic: topic, Payload: kit.Numbered(next+i, 256)}
		}
		if r.Send(packets...) != nil {
			return
		}
	}
}
