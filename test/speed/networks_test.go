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
	targets := []target{
		lan.foxmq("four", "four nodes", 4),
		lan.foxmq("seven", "seven nodes", 7),
		lan.foxmq("linger", "four nodes, `--linger 500ms`", 4, "--linger", "500ms"),
		lan.nats(),
	}
	otherSevens := lan.others("seven", 7)
	targets = slices.Concat(targets, lan.others("four", 4), otherSevens)

	notFour := []string{"seven", "linger", "nats"}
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
	near  = link{Delay: 250 * time.Microsecond} // as within a data center
	radio = link{Delay: 3 * time.Millisecond, Jitter: 3 * time.Millisecond, Loss: 0.01}

	// apart is too far for round robin, so nodes that share processors order as those on separate
	// machines do.
	apart = link{Delay: time.Millisecond}

	// quiet has one publisher, because several would publish at the same moments, and their
	// messages would share events.
	quiet = bench.Workload{
		Publishers: 1, Subscribers: 1, QoS: 1, Size: 64, Window: 10_000, Inflight: 1000, Rate: 20,
	}
	narrowFanIn = bench.Workload{Publishers: 100, Subscribers: 1, QoS: 1, Size: 64, Window: 10_000, Inflight: 5}

	notLinger = []string{"linger"}
	onlyFour  = []string{"seven", "linger"}
)

// The costs of a cluster. All but nodeMemory and nodeDisk are sums over its nodes.
var (
	clusterBytes   = figure{"sent a message", func(v float64) string { return number(v/1000) + " kB" }}
	clusterPackets = figure{"packets a message", number}
	clusterCPU     = figure{"CPU a message", seconds}
	clusterCores   = figure{"cores", number}
	clusterEvents  = figure{"events a message", number}
	inRoundRobin   = figure{"in round robin", count}
	nodeDisk       = figure{"written", func(v float64) string { return number(v/1000) + " kB/s" }}
	nodeMemory     = figure{"resident", megabytes}
)

var networkTrials = []trial{
	networkTrial("quiet", "0.25 ms one way, 20 msg/s, 64 B", near, quiet, nil, goalsByFigure{
		p50.name:          {timesNATS(atMost, 2.5)},
		clusterBytes.name: {timesNATS(atMost, 1.5), {"seven", atMost, 45e3, ""}, {"linger", atMost, 4.5e3, ""}},
		clusterCPU.name:   {timesNATS(atMost, 1.5)},
		clusterCores.name: {{"seven", atMost, 0.7, ""}},
		nodeDisk.name:     {timesNATS(atMost, 0.7), {"linger", atMost, 55e3, ""}},
		nodeMemory.name:   {timesNATS(atMost, 1.3)},
	}),
	networkTrial("light", "0.25 ms one way, 1,000 msg/s, 64 B", near, light, notLinger,
		goalsByFigure{p50.name: {timesNATS(atMost, 3.5)}}),
	networkTrial("pairs", "0.25 ms one way, 10 → 10, 256 B, 100 in flight each", near, pairs, notLinger,
		goalsByFigure{rate.name: {timesNATS(atLeast, 3)}}),
	networkTrial("persistent", "0.25 ms one way, the same with persistent sessions", near, persistentPairs, onlyFour,
		goalsByFigure{rate.name: {timesNATS(atLeast, 2.5)}}),
	networkTrial("large", "0.25 ms one way, 2 → 2, 64 KiB", near, large, onlyFour,
		goalsByFigure{rate.name: {timesNATS(atLeast, 0.75)}}),
	networkTrial("fan-in", "0.25 ms one way, 100 → 1, 64 B, 5 in flight each", near, narrowFanIn, onlyFour,
		goalsByFigure{rate.name: {timesNATS(atLeast, 2.2)}}),
	networkTrial("1ms-light", "1 ms one way, 1,000 msg/s, 64 B", apart, light, onlyFour, nil),
	networkTrial("1ms-pairs", "1 ms one way, 10 → 10, 256 B, 100 in flight each", apart, pairs, onlyFour, nil),
	networkTrial("5ms-light", "5 ms one way, 1,000 msg/s, 64 B", link{Delay: 5 * time.Millisecond}, light, onlyFour,
		goalsByFigure{p50.name: {timesNATS(atMost, 1)}}),
	networkTrial("20ms-light", "20 ms one way, 1,000 msg/s, 64 B", link{Delay: 20 * time.Millisecond}, light, onlyFour,
		goalsByFigure{p50.name: {timesNATS(atMost, 1)}}),
	networkTrial("20ms-quiet", "20 ms one way, 20 msg/s, 64 B", link{Delay: 20 * time.Millisecond}, quiet, onlyFour,
		goalsByFigure{clusterCores.name: {timesNATS(atMost, 1.5)}}),
	networkTrial("radio-quiet", "radio, 20 msg/s, 64 B", radio, quiet, onlyFour,
		goalsByFigure{p50.name: {timesNATS(atMost, 0.9)}}),
	networkTrial("radio-pairs", "radio, 10 → 10, 256 B, 100 in flight each", radio, pairs, onlyFour,
		goalsByFigure{rate.name: {timesNATS(atLeast, 1.3)}}),
	idleTrial(0.15, onlyFour...),
}

// goalsByFigure has the goals of a trial's rows, by the name of the row's figure.
type goalsByFigure map[string][]goal

// timesNATS is a goal for four nodes, as a multiple of the figure of NATS.
func timesNATS(relation string, factor float64) goal { return goal{"four", relation, factor, "nats"} }

// networkTrial measures the speed of a workload over a link, and what it costs the cluster.
func networkTrial(name, title string, between link, w bench.Workload, without []string, goals goalsByFigure) trial {
	rows := []row{
		{title: title + ": delivered", figure: rate}, // at a fixed rate it shows whether the broker kept up
		{title: "… p50", figure: p50},
		{title: "… bytes between all nodes, per message", figure: clusterBytes},
		{title: "… packets between all nodes, per message", figure: clusterPackets},
		{title: "… events of all nodes, per message", figure: clusterEvents},
		{title: "… nodes in round robin at the end", figure: inRoundRobin},
		{title: "… processor time of all nodes, per message", figure: clusterCPU},
		{title: "… cores of all nodes", figure: clusterCores},
		{title: "… written to a node's disk", figure: nodeDisk},
		{title: "… resident memory of a node", figure: nodeMemory},
	}
	for i, r := range rows {
		rows[i].goals = goals[r.figure.name]
	}
	return trial{name: name, link: between, without: without, rows: rows, run: func(t *testing.T, b broker) sample {
		r, used := measureUsage(t, w, b, warmupOf(between), durationOf(w))
		return clusterSample(w, b, r, used)
	}}
}

// clusterSample has the speed of a run, and what it has cost the cluster.
func clusterSample(w bench.Workload, b broker, r bench.Result, used usage) sample {
	s := sampleOf(w, r)
	if messages := float64(r.Delivered); messages > 0 {
		s.add(clusterBytes, used.sent/messages)
		s.add(clusterPackets, used.packets/messages)
		s.add(clusterCPU, r.CPU.Seconds()/messages)
		s.add(clusterCores, r.CPU.Seconds()/r.Elapsed.Seconds())
		s.add(nodeDisk, used.written/float64(len(b.PIDs))/r.Elapsed.Seconds())
		s.add(nodeMemory, used.resident/float64(len(b.PIDs)))
		if used.events > 0 {
			s.add(clusterEvents, used.events/messages)
			s.add(inRoundRobin, used.roundRobin)
		}
	}
	return s
}

// warmupOf returns how long a run goes before it measures. Congestion windows open slowly across a
// delay, and near nodes need some seconds to find out whether they are short of processor time.
func warmupOf(between link) time.Duration {
	if between == near {
		return max(2**warmup, 4*time.Second)
	}
	return 2 * *warmup
}

// durationOf returns how long a run measures. The quiet load needs longer to deliver enough
// messages for a median.
func durationOf(w bench.Workload) time.Duration {
	if w == quiet {
		return 2 * *duration
	}
	return *duration
}
