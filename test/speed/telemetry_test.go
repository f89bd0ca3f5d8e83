package speed

import (
	"bytes"
	"flag"
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
)

var withProfiles = flag.Bool("profiles", false, "OF=telemetry: profile the nodes after each run, into -bin")

// TestTelemetry is make bench OF=telemetry.
func TestTelemetry(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	if *withProfiles {
		allowProfiles(t)
	}

	lan := newLAN(t)
	servers := lan.nats()
	servers.storage = "none"
	others := lan.others("four", 4)
	targets := append([]target{
		servers,
		lan.foxmq("four", "four nodes, ordered", 4),
		withUnordered(lan.foxmq("unordered", "four nodes, unordered", 4)),
		withUnordered(lan.foxmq("eight", "eight nodes, unordered", 8)),
	}, others...)
	if *onlyTargets != "" { // only on request, since a release may lack unordered topics
		for _, b := range slices.Concat(lan.others("unordered", 4), lan.others("eight", 8)) {
			targets = append(targets, withUnordered(b))
		}
	}
	targets = chooseTargets(t, targets)

	var ofLinks, ofBrokers []trial
	for _, tr := range chooseTrials(t, slices.Concat(bareTrials, telemetryTrials(others))) {
		if strings.HasPrefix(tr.name, "link") {
			ofLinks = append(ofLinks, tr)
		} else {
			ofBrokers = append(ofBrokers, tr)
		}
	}

	var tables string
	if len(ofLinks) > 0 {
		tables += compareAll(t, ofLinks, lan.bareLinks())
	}
	if len(ofBrokers) > 0 {
		tables += compareAll(t, ofBrokers, targets)
	}
	report(fmt.Sprintf("medians of %d × %v; QoS 0; NATS %s", *rounds, *duration, version(t, "nats-server")), tables)
}

// withUnordered makes the load's topics unordered in a cluster on a lan.
func withUnordered(plain target) target {
	const route, filter = "/v1/unordered", "foxmq-bench/#"
	return target{plain.name, plain.title, "none", func(t *testing.T, between link) broker {
		b := plain.start(t, between)
		code, body := b.nodes[0].Request(lanToken, http.MethodPut, route, map[string][]string{"filters": {filter}})
		if code != http.StatusOK {
			t.Fatalf("PUT %s: %d %s", route, code, body)
		}

		for _, node := range b.nodes {
			node.Await("the list of unordered topics", func() bool {
				_, body := node.Request(lanToken, http.MethodGet, route, nil)
				return bytes.Contains(body, []byte(filter))
			})
		}
		return b
	}}
}

var (
	distant = link{Delay: 5 * time.Millisecond}

	poses      = bench.Workload{Publishers: 10, Subscribers: 10, Size: 256, Window: 10_000}
	poseFlood  = bench.Workload{Publishers: 10, Subscribers: 10, Size: 256, Window: 200_000}
	lightPoses = bench.Workload{Publishers: 1, Subscribers: 1, Size: 256, Window: 10_000, Rate: 1000}
	images     = bench.Workload{Publishers: 10, Subscribers: 10, Size: 64 << 10, Window: 200}

	// Sixteen clients divide evenly among four nodes and among eight.
	divided       = bench.Workload{Publishers: 8, Subscribers: 8, Size: 256, Window: 10_000}
	steadyDivided = bench.Workload{Publishers: 8, Subscribers: 8, Size: 256, Window: 10_000, Rate: 4000}
	eachNode      = bench.Workload{Publishers: 1, Subscribers: 1, Size: 256, Window: 10_000, Rate: 250}

	clusterDisks = figure{"written by all", scaled(1e-3, "%.0f kB/s")}
)

// telemetryTrials returns the trials of brokers. Four nodes with an empty list of unordered topics
// should be as fast as the others.
func telemetryTrials(others []target) []trial {
	ofNATS := func(relation string, factor float64) []goal { return []goal{{"unordered", relation, factor, "nats"}} }
	none := []goal{{"unordered", atMost, 0, ""}}
	scales := goalsByFigure{clusterCPU.name: {{"eight", atMost, 1.3, "unordered"}}}
	fast := goalsByFigure{rate.name: ofNATS(atLeast, 1.1), lost.name: none}

	notEight, ordered := []string{"eight"}, []string{"four"}
	for _, b := range others {
		fast[rate.name] = append(fast[rate.name], goal{"four", atLeast, 0.98, b.name})
		fast[clusterCPU.name] = append(fast[clusterCPU.name], goal{"four", atMost, 1.02, b.name})
		ordered = append(ordered, b.name)
	}
	onlyUnordered := append([]string{"nats"}, ordered...)

	return []trial{
		telemetryTrial("pairs", "10 → 10, 256 B", near, poses, notEight, fast),
		telemetryTrial("flood", "10 → 10, 256 B, 200,000 on their way", near, poseFlood,
			slices.Concat(notEight, ordered), nil),
		telemetryTrial("large", "10 → 10, 64 KiB", near, images, notEight, nil),
		telemetryTrial("light", "1,000 msg/s, 256 B", near, lightPoses, notEight, goalsByFigure{
			p50.name:          ofNATS(atMost, 1.3),
			clusterCores.name: ofNATS(atMost, 1.5),
			clusterDisks.name: none,
		}),
		telemetryTrial("5ms-pairs", "10 → 10, 256 B", distant, poses, notEight, nil),
		telemetryTrial("5ms-large", "10 → 10, 64 KiB", distant, images, notEight, nil),
		telemetryTrial("5ms-light", "1,000 msg/s, 256 B", distant, lightPoses, notEight,
			goalsByFigure{p50.name: ofNATS(atMost, 1.1)}),
		telemetryTrial("divided", "8 → 8, 256 B", near, divided, onlyUnordered, scales),
		telemetryTrial("divided-steady", "8 → 8, 4,000 msg/s, 256 B", near, steadyDivided, onlyUnordered, scales),
		growing(telemetryTrial("growing", "1 → 1 and 250 msg/s for each node", near, eachNode, onlyUnordered, scales)),
	}
}

// growing multiplies the workload eachNode by the number of nodes.
func growing(tr trial) trial {
	tr.run = func(t *testing.T, b broker) sample {
		w, nodes := eachNode, len(b.Addrs)
		w.Publishers *= nodes
		w.Subscribers *= nodes
		w.Rate *= nodes
		return measureTelemetry(t, w, b, tr.link)
	}
	return tr
}

// telemetryTrial measures the speed of a workload at QoS 0, and what it costs the cluster.
func telemetryTrial(name, title string, between link, w bench.Workload, without []string, goals goalsByFigure) trial {
	rows := []row{
		{title: between.title() + title + ": delivered", figure: rate},
		{title: "… lost", figure: lost},
		{title: "… p50", figure: p50},
		{title: "… p99", figure: p99},
		{title: "… packets between all nodes, per message", figure: clusterPackets},
		{title: "… processor time of all nodes, per message", figure: clusterCPU},
		{title: "… cores of all nodes", figure: clusterCores},
		{title: "… written to all disks", figure: clusterDisks},
	}
	for i, r := range rows {
		rows[i].goals = goals[r.figure.name]
	}

	return trial{name: name, link: between, without: without, rows: rows, run: func(t *testing.T, b broker) sample {
		return measureTelemetry(t, w, b, between)
	}}
}

func measureTelemetry(t *testing.T, w bench.Workload, b broker, between link) sample {
	r, used := measureUsage(t, w, b, chosenWarmup(between), *duration)
	s := clusterSample(w, b, r, used)
	s.add(lost, float64(r.Lost))
	if r.Delivered > 0 {
		s.add(clusterDisks, used.written/r.Elapsed.Seconds())
	}
	if *withProfiles && b.nodes != nil {
		saveProfiles(t, w, b)
	}
	return s
}

// title returns the start of a row's title.
func (l link) title() string { return fmt.Sprintf("%g ms one way, ", float64(l.Delay)/1e6) }

// chosenWarmup returns the flag -warmup if it is given, and otherwise what the link needs.
func chosenWarmup(between link) time.Duration {
	chosen := warmupOf(between)
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "warmup" {
			chosen = *warmup
		}
	})
	return chosen
}

// saveProfiles runs a workload again, since profiling costs time. The files are named like the run.
func saveProfiles(t *testing.T, w bench.Workload, b broker) {
	var cpu []string
	beside(t, w, b, func() {
		cpu = fetchProfiles(t, b, fmt.Sprintf("profile?seconds=%.0f", max(1, duration.Seconds())))
	})

	file := filepath.Join(*binDir, path.Base(t.Name()))
	merge(t, file+".cpu", cpu)
	merge(t, file+".allocs", fetchProfiles(t, b, "allocs"))
	fmt.Printf("profiles are in %s.cpu and .allocs\n", file)
}
