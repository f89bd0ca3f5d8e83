package speed

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/test/kit"
)

// TestEveryday is make bench OF=everyday. Its loads are those of ordinary libraries and devices,
// which have few messages under way.
func TestEveryday(t *testing.T) {
	needFigures(t)
	limitGenerator(t)

	targets := []target{foxmq("one", "one node", *program, 1), mochi}
	setup := fmt.Sprintf("medians of %d × %v; Mochi %s", *rounds, *duration, version(t, "mochi"))
	if mosquittoPath() != "" {
		targets, setup = append(targets, mosquitto), setup+", Mosquitto "+mosquittoVersion()
	}
	for _, path := range filepath.SplitList(*other) {
		targets = append(targets, foxmq(filepath.Base(path), filepath.Base(path), path, 1))
	}
	report(setup, compare(t, everydayTrials, targets))
}

// TestEverydayCluster is make bench OF=everyday-cluster.
func TestEverydayCluster(t *testing.T) {
	needFigures(t)
	limitGenerator(t)

	lan := newLAN(t)
	targets := slices.Concat([]target{lan.foxmq("four", "four nodes", 4), lan.nats()}, lan.others("four", 4))
	setup := fmt.Sprintf("medians of %d × %v; NATS %s; %v between the nodes",
		*rounds, *duration, version(t, "nats-server"), campus.Delay)
	report(setup, compare(t, everydayClusterTrials, targets))
}

var (
	campus = link{Delay: 700 * time.Microsecond}
	city   = link{Delay: 3 * time.Millisecond}
	region = link{Delay: 5 * time.Millisecond}

	sensors = devices{count: 2000, perSecond: 2000}
	home    = devices{count: 50, perSecond: 10, retain: true}

	allCores = figure{"cores", scaled(1, "%.4f")}
)

// everydaySize is the payload of the everyday loads, in bytes.
const everydaySize = 200

var everydayTrials = []trial{
	{name: "single", run: load(single), rows: []row{
		{"one message under way, QoS 1, 64 B", rate, timesMochi(atLeast, 0.85)},
	}},
	{name: "single-tls", run: overTLS(load(single)), without: notFoxMQ, rows: []row{{"the same over TLS", rate, nil}}},
	{name: "window", run: window(20, 1, everydaySize), rows: []row{
		{"one publisher, 20 under way, persistent sessions, QoS 1", rate, timesMochi(atLeast, 1)},
	}},
	{name: "window-qos2", run: window(20, 2, everydaySize), rows: []row{
		{"the same at QoS 2", rate, timesMochi(atLeast, 0.9)},
	}},
	{name: "window-5", run: window(5, 1, 4<<10), rows: []row{{"5 under way, QoS 1, 4 KiB", rate, nil}}},
	{name: "window-tls", run: overTLS(window(20, 1, everydaySize)), without: notFoxMQ, rows: []row{
		{"20 under way, QoS 1, over TLS", rate, nil},
	}},
	{name: "sensors", run: sensors.run, rows: []row{
		{"2,000 persistent devices at 1/s to one collector: cores", allCores, timesMochi(atMost, 1.4)},
		{"… p99", p99, timesMochi(atMost, 1.5)},
	}},
	{name: "visit", run: visits, rows: []row{
		{"a visit: connect, publish, leave", p50, timesMochi(atMost, 1.8)},
	}},
	{name: "home", run: home.run, rows: []row{
		{"a home, 50 devices, 10 retained values a second: cores", allCores, timesMochi(atMost, 2)},
		{"… resident memory", nodeMemory, timesMochi(atMost, 2.3)},
	}},
}

var everydayClusterTrials = []trial{
	{name: "request", link: campus, run: requests, rows: []row{
		{"request and reply at QoS 1", p50, []goal{timesNATS(atMost, 1.15)}},
	}},
	{name: "window", link: campus, run: window(20, 1, everydaySize), rows: []row{
		{"one publisher, 20 under way, persistent sessions, QoS 1", rate, []goal{timesNATS(atLeast, 0.5)}},
	}},
	{name: "visit", link: campus, run: visits, rows: []row{
		{"a visit: connect, publish, leave", p50, []goal{timesNATS(atMost, 2)}},
	}},
	{name: "home", link: campus, run: home.run, rows: []row{
		{"a home, 50 devices, 10 retained values a second: cores of all nodes", allCores, []goal{timesNATS(atMost, 3)}},
		{"… p50", p50, nil},
	}},
	{name: "3ms-window", link: city, run: window(20, 1, everydaySize), rows: []row{
		{"3 ms apart: 20 under way", rate, []goal{timesNATS(atLeast, 0.8)}},
	}},
	{name: "3ms-window-5", link: city, run: window(5, 1, 4<<10), rows: []row{{"… 5 under way, 4 KiB", rate, nil}}},
	{name: "5ms-request", link: region, run: requests, rows: []row{{"5 ms apart: request and reply", p50, nil}}},
	{name: "5ms-window", link: region, run: window(20, 1, everydaySize), rows: []row{{"… 20 under way", rate, nil}}},
}

var notFoxMQ = []string{mochi.name, mosquitto.name}

// timesMochi is a goal for one node, as a multiple of the figure of Mochi.
func timesMochi(relation string, factor float64) []goal {
	return []goal{{"one", relation, factor, mochi.name}}
}

// window returns the run of one publisher that keeps so many messages under way. It has a persistent
// session, like its subscriber.
func window(underWay int, qos byte, size int) func(*testing.T, broker) sample {
	w := bench.Workload{Publishers: 1, Subscribers: 1, QoS: qos, Size: size, Window: 1000, Inflight: underWay}
	return func(t *testing.T, b broker) sample {
		dial := b.dialer()
		b.Dial = func(ctx context.Context, addr string, o client.Options) (*client.Client, error) {
			return dial(ctx, addr, persistent(o))
		}
		return load(w)(t, b)
	}
}

// persistent returns the options for a client with a new persistent session.
func persistent(o client.Options) client.Options {
	o.ClientID = rand.Text()
	o.Resume = true
	return o
}

func (b *broker) dialer() dialer {
	if b.Dial == nil {
		return client.Dial
	}
	return b.Dial
}

// overTLS returns a run whose clients reach a lone node over TLS.
func overTLS(run func(*testing.T, broker) sample) func(*testing.T, broker) sample {
	return func(t *testing.T, b broker) sample {
		b.restartWithTLS(t)
		return run(t, b)
	}
}

func (b *broker) restartWithTLS(t *testing.T) {
	addr := kit.FreeAddr(t, "tcp")
	b.cluster.Kill(0)
	b.cluster.Nodes[0].Start("--mqtts", "--mqtts-addr", addr)
	b.cluster.WaitReady(0)

	b.Addrs = []string{addr}
	b.PIDs = []int{b.cluster.Pid(0)}
	b.Dial = dialTLS
}
