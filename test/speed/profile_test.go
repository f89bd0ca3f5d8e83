package speed

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
)

// scene is a load to profile, and a column of the tables.
type scene struct {
	name, title string
	nodes       int
	load        bench.Workload
}

var scenes = []scene{
	{"light-four", "four nodes, 1,000 msg/s", 4, light},
	{"light-one", "one node, 1,000 msg/s", 1, light},
	{"full-four", "four nodes, 10 → 10", 4, pairs},
	{"full-one", "one node, 10 → 10", 1, pairs},
	{"persistent-one", "one node, persistent sessions", 1, persistentPairs},
	{"large-one", "one node, 64 KiB", 1, large},
	{"single-one", "one node, one in flight", 1, single},
}

// TestProfile is make bench OF=profile.
func TestProfile(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	allowProfiles(t)
	length := max(time.Second, (5 * *duration).Round(time.Second))
	cpu, waiting, work := table{{"CPU per message"}}, table{{"elapsed time"}}, table{{"counts"}}
	for _, s := range choose(t, *onlyRows, scenes, func(s scene) string { return s.name }) {
		t.Run(s.name, func(t *testing.T) {
			b := foxmq("", "", *program, s.nodes).start(t, link{})
			var before, after counters
			var profiles []string
			r := beside(t, s.load, b, func() {
				before = readCounters(t, b)
				profiles = fetchProfiles(t, b, fmt.Sprintf("profile?seconds=%.0f", length.Seconds()))
				after = readCounters(t, b)
			})
			if r.Note != "" || r.Delivered == 0 {
				t.Fatalf("%d messages were delivered; %s", r.Delivered, r.Note)
			}
			allocations := fetchProfiles(t, b, "allocs")
			var ways []way
			beside(t, s.load, b, func() { ways = traceWays(t, b) }) // in a second run, because tracing costs CPU
			file := filepath.Join(*binDir, s.name)
			merge(t, file+".allocs", allocations)
			merge(t, file+".cpu", profiles)
			cpu = cpu.withColumn(s.title, stageCells(readStacks(t, file+".cpu"), r.CPU.Seconds()/float64(r.Delivered)))
			waiting = waiting.withColumn(s.title, append(legCells(ways), cell{
				"p50 that clients see, without tracing", bench.ShortTime(r.P50),
			}))
			work = work.withColumn(s.title, counterCells(before, after, s.nodes, r))
			fmt.Printf("%s: profiles are in %s.cpu and .allocs\n", s.name, file)
		})
	}
	report(fmt.Sprintf("profiles of %v, traces of %d × 500 messages", length, *rounds),
		fmt.Sprintf("%s\n%s\n%s", waiting, cpu, work))
}
