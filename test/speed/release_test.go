//go:build unix

package speed

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestRelease is make bench OF=release: what a gain on loopback must not cost.
func TestRelease(t *testing.T) {
	needFigures(t)
	targets := []target{foxmq("now", "now", *program, 4), foxmq("release", "release", releaseProgram(t), 4)}
	report(fmt.Sprintf("`-rounds %d -duration %v`", *rounds, *duration), compare(t, releaseTrials, targets))
}

// releaseProgram returns the program to compare with.
func releaseProgram(t *testing.T) string {
	if *other != "" {
		return *other
	}
	return cluster.Release(t, "0.1.0")
}

// far is the one-way delay of a wide-area network.
const far = 40 * time.Millisecond

var (
	noMore = []goal{{"now", atMost, 1, "release"}}
	noLess = []goal{{"now", atLeast, 1, "release"}}

	trickle = bench.Workload{Publishers: 1, Subscribers: 1, QoS: 1, Size: 64, Window: 1000, Rate: 10}
	// flood has so much in flight that the clients' windows do not limit the rate at this distance.
	flood = bench.Workload{Publishers: 20, Subscribers: 20, QoS: 1, Size: 256, Window: 20_000, Inflight: 1000}

	disconnected = figure{"disconnected", seconds}
	willSent     = figure{"will", seconds}
)

var releaseTrials = []trial{
	{name: "far-10", link: link{Delay: far}, run: farLoad(trickle), together: true, rows: []row{
		{"40 ms delay, 10 msg/s: p50", p50, noMore}, {"… p99", p99, noMore},
	}},
	{name: "far-1000", link: link{Delay: far}, run: farLoad(light), rows: []row{
		{"40 ms delay, 1,000 msg/s: p50", p50, noMore}, {"… p99", p99, noMore},
	}},
	{name: "far-full", link: link{Delay: far}, run: farFlood, rows: []row{
		{"40 ms delay, full load", rate, noLess}, {"… p50", p50, noMore},
	}},
	quietRaces("first", "loopback", 0),
	busyRaces("first-busy", "loopback", 0),
	quietRaces("far-first", "40 ms delay", far),
	busyRaces("far-busy", "40 ms delay", far),
	{name: "silent", run: silence, once: true, together: true, rows: []row{
		{"a node hangs: until all peers have disconnected it", disconnected, noMore},
		{"… until its client's will arrives", willSent, noMore},
	}},
	{
		name:     "pause",
		run:      afterPauses,
		once:     true,
		together: true,
		rows:     []row{{"first message after a pause, loopback", p50, noMore}},
	},
	{
		name:     "far-pause",
		link:     link{Delay: far},
		run:      afterPauses,
		once:     true,
		together: true,
		rows:     []row{{"… 40 ms delay", p50, noMore}},
	},
}

// farLoad is load with more time for QUIC's windows to open.
func farLoad(w bench.Workload) func(*testing.T, broker) sample {
	return func(t *testing.T, b broker) sample {
		return sampleOf(w, measure(t, w, b, bench.Config{Warmup: 2 * *warmup}))
	}
}

// farFlood takes longer still, because the rate climbs for seconds.
func farFlood(t *testing.T, b broker) sample {
	return sampleOf(flood, measure(t, flood, b, bench.Config{Warmup: 6 * *warmup, Duration: 3 * *duration / 2}))
}

// silence freezes a node just after the last traffic. That is the worst case, since the next probe
// is furthest away.
func silence(t *testing.T, b broker) (s sample) {
	next := listen(t, b.Addrs[0], "will", 1)
	kit.Dial(t, b.Addrs[3], client.Options{Will: &mqtt.Will{Topic: "will"}})
	time.Sleep(100 * time.Millisecond)
	b.cluster.Pause(3)
	start := time.Now()
	for _, node := range b.cluster.Nodes[:3] {
		node.Await("the frozen peer to be disconnected", func() bool {
			status, err := node.Status()
			return err == nil && status.Node.Connected < 3
		})
	}
	const noise = 0.05 // seconds: Await polls, and the last datagram precedes the freeze by up to the sleep above
	s.addEstimate(disconnected, estimate{time.Since(start).Seconds(), noise})
	s.addEstimate(willSent, estimate{next().at.Sub(start).Seconds(), noise})
	return s
}

// afterPauses sends single messages through an idle cluster. The pauses vary, so that they do not
// keep step with a timer.
func afterPauses(t *testing.T, b broker) (s sample) {
	next, publisher := listen(t, b.Addrs[2], "single", 1), kit.Dial(t, b.Addrs[0], client.Options{})
	var took []float64
	for range 3 * *rounds {
		time.Sleep(*duration/2 + rand.N(*duration/4))
		start := time.Now()
		check(t, publisher.PublishAsync("single", nil, 1, nil))
		took = append(took, next().at.Sub(start).Seconds())
	}
	s.addEstimate(p50, medianOf(took))
	return s
}

type arrival struct {
	payload string
	at      time.Time
}

// listen subscribes, buffers up to so many messages, and returns a function that waits for the
// next one.
func listen(t *testing.T, addr, topic string, buffer int) (next func() arrival) {
	arrivals := make(chan arrival, buffer)
	c := kit.Dial(t, addr, client.Options{OnMessage: func(p *mqtt.Publish) {
		select {
		case arrivals <- arrival{string(p.Payload), time.Now()}:
		case <-t.Context().Done():
		}
	}})
	check(t, c.Subscribe(kit.Context(t), topic, 1))
	return func() (a arrival) {
		select {
		case a = <-arrivals:
		case <-time.After(kit.Patience):
			t.Fatalf("no message on %s within %v", topic, kit.Patience)
		}
		return a
	}
}
