package abuse

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestPayloads sends large messages at QoS 1 from the first of four nodes to the last, and prints
// their throughput, how often each byte went over the network (3 is the least), and what a good
// client's messages on the first node take meanwhile.
func TestPayloads(t *testing.T) {
	if !*figures {
		t.Skip("a measurement; see make abuse")
	}
	fmt.Println("| payload | MB/s | times sent | CPU seconds per GB | good client's p50, p99 in ms |")
	fmt.Println("|---|---|---|---|---|")
	for _, load := range []struct{ size, inFlight int }{{64 << 10, 64}, {1 << 20, 8}, {8 << 20, 2}} {
		t.Run(fmt.Sprint(load.size>>10, "KiB"), func(t *testing.T) {
			c := cluster.Start(t, 4)
			g := startGood(t, c)
			g.awaitMessages(t, 20)
			received := stream(t, c, load.size, load.inFlight)
			time.Sleep(2 * attackTime) // the heaps grow to their size

			g.reset()
			sent, cpu := total(c, "peer_sent_bytes_total"), total(c, "process_cpu_seconds_total")
			start, before := time.Now(), received.Load()
			time.Sleep(attackTime)
			took, bytes := time.Since(start), float64(received.Load()-before)
			sent, cpu = total(c, "peer_sent_bytes_total")-sent, total(c, "process_cpu_seconds_total")-cpu
			g.finish(t)
			p50, p99 := g.latency()
			fmt.Printf("| %d KiB | %.0f | %.1f | %.0f | %.0f, %.0f |\n",
				load.size>>10, bytes/1e6/took.Seconds(), sent/bytes, 1e9*cpu/bytes, p50, p99)
		})
	}
}

// stream keeps so many messages unacknowledged until the test ends, and counts the bytes
// that arrive.
func stream(t *testing.T, c *cluster.Cluster, size, inFlight int) *atomic.Int64 {
	t.Helper()
	var received atomic.Int64
	to := kit.Dial(t, c.Nodes[3].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
		received.Add(int64(len(p.Payload)))
	}})
	kit.Subscribe(t, to, "large", 1)
	from, payload := kit.Dial(t, c.Nodes[0].MQTT, client.Options{}), make([]byte, size)
	var publishers sync.WaitGroup
	t.Cleanup(publishers.Wait)
	for range inFlight {
		publishers.Go(func() {
			var err error
			for err == nil {
				err = from.Publish(t.Context(), "large", payload, 1, false)
			}
			if t.Context().Err() == nil {
				t.Error(err)
			}
		})
	}
	return &received
}

// total sums a metric over its labels and all nodes.
func total(c *cluster.Cluster, metric string) (sum float64) {
	for i := range c.Nodes {
		for name, value := range c.Metrics(i) {
			if strings.HasPrefix(name, metric) {
				sum += value
			}
		}
	}
	return sum
}
