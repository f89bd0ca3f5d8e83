package speed

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
)

// TestNetworks is make bench OF=networks. Four nodes of FoxMQ and three servers of NATS are the
// fewest that survive one failure.
func TestNetworks(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	lan := newLAN(t)
	targets := []target{lan.foxmq("four", "four nodes", 4), lan.foxmq("seven", "seven nodes", 7), lan.nats()}
	otherSevens := lan.others("seven", 7)
	targets = slices.Concat(targets, lan.others("four", 4), otherSevens)

	notFour := []string{"seven", "nats"}
	for _, b := range otherSevens {
		notFour = append(notFour, b.name)
	}
	trials := slices.Concat(networkTrials, thinTrials(notFour))

	setup := fmt.Sprintf(
		"medians of %d × %v (%v at %d msg/s); QoS 1; NATS %s; radio is %v one way, mean jitter %v, loss %g %%",
		*rounds, *duration, durationOf(quiet), quiet.Rate, version(t, "nats-server"),
		radio.Delay, radio.Jitter, 100*radio.Loss)
	report(setup, compare(t, trials, targets))
}

var (
	radio = link{Delay: 3 * time.Millisecond, Jitter: 3 * time.Millisecond, Loss: 0.01}

	// quiet has one publisher, because several would publish at the same moments, and their
	// messages would share events.
	quiet = bench.Workload{
		Publishers: 1, Subscribers: 1, QoS: 1, Size: 64, Window: 10_000, Inflight: 1000, Rate: 20,
	}
	narrowFanIn = bench.Workload{Publishers: 100, Subscribers: 1, QoS: 1, Size: 64, Window: 10_000, Inflight: 5}

	notSeven = []string{"seven"}
)

// The costs of a cluster. All but nodeMemory are sums over its nodes.
var (
	clusterBytes   = figure{"sent a message", func(v float64) string { return number(v/1000) + " kB" }}
	clusterPackets = figure{"packets a message", number}
	clusterCPU     = figure{"CPU a message", seconds}
	clusterCores   = figure{"cores", number}
	nodeMemory     = figure{"resident", megabytes}
)

var networkTrials = []trial{
	networkTrial("quiet", "no delay, 20 msg/s, 64 B", link{NoOffload: true}, quiet, nil, goalsByFigure{
		p50.name:          {timesNATS(atMost, 2.5)},
		clusterBytes.name: {timesNATS(atMost, 1.5), {"seven", atMost, 60e3, ""}},
		clusterCPU.name:   {timesNATS(atMost, 1.5)},
		clusterCores.name: {{"seven", atMost, 0.5, ""}},
		nodeMemory.name:   {timesNATS(atMost, 1.3)},
	}),
	networkTrial("light", "no delay, 1,000 msg/s, 64 B", link{NoOffload: true}, light, nil,
		goalsByFigure{p50.name: {timesNATS(atMost, 3.5)}}),
	networkTrial("pairs", "no delay, 10 → 10, 256 B, 100 in flight each", link{}, pairs, notSeven,
		goalsByFigure{rate.name: {timesNATS(atLeast, 4)}}),
	networkTrial("fan-in", "no delay, 100 → 1, 64 B, 5 in flight each", link{}, narrowFanIn, notSeven,
		goalsByFigure{rate.name: {timesNATS(atLeast, 2.2)}}),
	networkTrial("5ms-light", "5 ms one way, 1,000 msg/s, 64 B", link{Delay: 5 * time.Millisecond}, light, notSeven,
		goalsByFigure{p50.name: {timesNATS(atMost, 1)}}),
	networkTrial("20ms-light", "20 ms one way, 1,000 msg/s, 64 B", link{Delay: 20 * time.Millisecond}, light, notSeven,
		goalsByFigure{p50.name: {timesNATS(atMost, 1)}}),
	networkTrial("20ms-quiet", "20 ms one way, 20 msg/s, 64 B", link{Delay: 20 * time.Millisecond}, quiet, notSeven,
		goalsByFigure{clusterCores.name: {timesNATS(atMost, 1.5)}}),
	networkTrial("radio-quiet", "radio, 20 msg/s, 64 B", radio, quiet, notSeven,
		goalsByFigure{p50.name: {timesNATS(atMost, 0.9)}}),
	networkTrial("radio-pairs", "radio, 10 → 10, 256 B, 100 in flight each", radio, pairs, notSeven,
		goalsByFigure{rate.name: {timesNATS(atLeast, 1.3)}}),
	idleTrial(0.15, notSeven...),
}

// goalsByFigure has the goals of a trial's rows, by the name of the row's figure.
type goalsByFigure map[string][]goal

// timesNATS is a goal for four nodes, as a multiple of the figure of NATS.
func timesNATS(relation string, factor float64) goal { return goal{"four", relation, factor, "nats"} }

// networkTrial measures the speed of a workload over a link, and what it costs the cluster.
func networkTrial(name, title string, between link, w bench.Workload, without []string, goals goalsByFigure) trial {
	packets := "… packets between all nodes, per message"
	if !between.needsRelay() && !between.NoOffload {
		packets += " (a batch counts as one)"
	}
	rows := []row{
		{title: title + ": delivered", figure: rate}, // at a fixed rate it shows whether the broker kept up
		{title: "… p50", figure: p50},
		{title: "… bytes between all nodes, per message", figure: clusterBytes},
		{title: packets, figure: clusterPackets},
		{title: "… processor time of all nodes, per message", figure: clusterCPU},
		{title: "… cores of all nodes", figure: clusterCores},
		{title: "… resident memory of a node", figure: nodeMemory},
	}
	for i, r := range rows {
		rows[i].goals = goals[r.figure.name]
	}
	return trial{name: name, link: between, without: without, rows: rows, run: func(t *testing.T, b broker) sample {
		r, used := measureUsage(t, w, b, 2**warmup, durationOf(w)) // congestion windows open slowly across a delay
		s := sampleOf(w, r)
		if messages := float64(r.Delivered); messages > 0 {
			s.add(clusterBytes, used.sent/messages)
			s.add(clusterPackets, used.packets/messages)
			s.add(clusterCPU, r.CPU.Seconds()/messages)
			s.add(clusterCores, r.CPU.Seconds()/r.Elapsed.Seconds())
			s.add(nodeMemory, used.resident/float64(len(b.PIDs)))
		}
		return s
	}}
}

// durationOf returns how long a run measures. The quiet load needs longer to deliver enough
// messages for a median.
func durationOf(w bench.Workload) time.Duration {
	if w == quiet {
		return 2 * *duration
	}
	return *duration
}
