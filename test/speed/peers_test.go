package speed

import (
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
)

// TestPeers is make bench OF=peers.
func TestPeers(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	targets := []target{foxmq("four", "four nodes", *program, 4), nats, foxmq("one", "one node", *program, 1), mochi}
	setup := fmt.Sprintf("medians of %d × %v; NATS %s, Mochi %s",
		*rounds, *duration, version(t, "nats-server"), version(t, "mochi"))
	if mosquittoPath() != "" {
		targets, setup = append(targets, mosquitto), setup+", Mosquitto "+mosquittoVersion()
	} else {
		setup += ", Mosquitto is not installed"
	}
	targets = append(targets, otherTargets()...)
	report(setup, compare(t, peerTrials, targets))
}

// otherTargets returns four nodes and one node of the program that -other names, if any.
func otherTargets() []target {
	if *other == "" {
		return nil
	}
	return []target{
		foxmq("other-four", "other, four nodes", *other, 4),
		foxmq("other-one", "other, one node", *other, 1),
	}
}

// version returns the version of the broker's module in one of the programs of the directory peers.
func version(t *testing.T, name string) string {
	info, err := buildinfo.ReadFile(filepath.Join(*binDir, name))
	if err != nil {
		t.Fatalf("%v; make bench builds it for OF=peers, networks and telemetry", err)
	}
	for _, module := range info.Deps {
		if strings.Contains(module.Path, name) {
			return module.Version
		}
	}
	return info.Main.Version
}

var (
	atQoS0    = []string{"nats"} // it neither stores nor replicates such messages
	memoryRow = row{"… peak memory", memory, []goal{{"one", atMost, 4, "mochi"}}}
)

var peerTrials = []trial{
	{name: "light", run: load(light), rows: []row{
		{"1,000 msg/s, QoS 1, 64 B: p50", p50, []goal{{"four", atMost, 2, "nats"}, {"one", atMost, 1.2, "mochi"}}},
		{"… p99", p99, []goal{{"four", atMost, 1.5, "nats"}, {"one", atMost, 1.5, "mochi"}}},
		{"… CPU per 100,000", cost, []goal{{"four", atMost, 1, "nats"}, {"one", atMost, 1.5, "mochi"}}},
	}},
	{name: "pairs", run: load(pairs), rows: []row{
		{"10 → 10, QoS 1, 256 B", rate, []goal{{"four", atLeast, 4, "nats"}, {"one", atLeast, 3.7, "mochi"}}},
		{"… CPU per 100,000", cost, nil},
		{"… the same of the load generator", loadCost, nil},
		memoryRow,
	}},
	{name: "persistent", run: load(persistentPairs), rows: []row{
		{"10 → 10, QoS 1, 256 B, persistent sessions", rate, []goal{{"one", atLeast, 3.5, "mochi"}}},
		{"… p99", p99, []goal{{"one", atMost, 0.02, ""}}},
	}},
	{name: "single", run: load(single), rows: []row{
		{"1 → 1, QoS 1, 64 B, one message in flight", rate, []goal{{"one", atLeast, 0.85, "mochi"}}},
	}},
	{name: "fan-in", run: load(fanIn), rows: []row{
		{"100 → 1, QoS 1, 64 B", rate, []goal{{"four", atLeast, 3, "nats"}}},
		memoryRow,
	}},
	{name: "one-to-one", run: load(oneToOne), without: atQoS0, rows: []row{
		{"1 → 1, QoS 0, 64 B", rate, []goal{{"four", atLeast, 0.7, "mochi"}}},
		memoryRow,
	}},
	{name: "fan-out", run: load(fanOut), without: atQoS0, rows: []row{
		{"1 → 100, QoS 0, 64 B", rate, []goal{{"four", atLeast, 2.5, "mochi"}}},
		memoryRow,
	}},
	{name: "large", run: load(large), without: []string{"nats"}, rows: []row{
		{"2 → 2, QoS 1, 64 KiB", rate, []goal{{"one", atLeast, 1, "mochi"}}},
		{"… payload", bandwidth, []goal{{"four", atLeast, 60e6, ""}}},
	}},
	{name: "million", run: load(million), without: atQoS0, once: true, rows: []row{
		{"a million at once, QoS 0, 64 B", elapsed, []goal{{"four", atMost, 1, "mochi"}, {"one", atMost, 1, "mochi"}}},
		{"… lost", lost, []goal{{"four", atMost, 0, ""}, {"one", atMost, 0, ""}}},
	}},
	idleTrial(0.1),
}

var idleCost = figure{"CPU in 20 s", scaled(1, "%.3f s")}

// idleTrial has the goal that four nodes together use at most so many seconds of processor time in
// 20 s.
func idleTrial(limit float64, without ...string) trial {
	return trial{name: "idle", run: idle, without: without, once: true, together: true, rows: []row{
		{"idle, CPU in 20 s", idleCost, []goal{{"four", atMost, limit, ""}}},
		{"… resident memory of a node", nodeMemory, nil},
	}}
}

// idle watches a broker without clients for ten times the duration of other runs.
func idle(_ *testing.T, b broker) (s sample) {
	time.Sleep(3 * time.Second) // starting is not idling
	start, before := time.Now(), bench.CPUTime(b.PIDs...)
	time.Sleep(10 * *duration)
	if before > 0 {
		s.add(idleCost, 20*(bench.CPUTime(b.PIDs...)-before).Seconds()/time.Since(start).Seconds())
		s.add(nodeMemory, b.usage().resident/float64(len(b.PIDs)))
	}
	return s
}
