//go:build unix

package speed

import (
	"fmt"
	"testing"

	"github.com/foxmq/foxmq/internal/client/bench"
)

// TestVersions is make bench OF=versions: the workloads of make bench, generated as that does,
// beside the last release.
func TestVersions(t *testing.T) {
	needFigures(t)
	release := releaseProgram(t)
	targets := []target{
		foxmq("one", "one node", *program, 1), foxmq("one-release", "… release", release, 1),
		foxmq("four", "four nodes", *program, 4), foxmq("four-release", "… release", release, 4),
	}
	against := func(relation string) []goal {
		return []goal{{"one", relation, 1, "one-release"}, {"four", relation, 1, "four-release"}}
	}
	var trials []trial
	for _, w := range bench.Workloads {
		first := row{w.Title, rate, against(atLeast)}
		if w.Rate > 0 {
			first = row{w.Title + ": p50", p50, against(atMost)}
		}
		trials = append(trials, trial{
			name: w.Name,
			rows: []row{first, {"… CPU per 100,000", cost, nil}},
			run: func(t *testing.T, b broker) sample {
				r, err := bench.Measure(t.Context(), w, b.Broker, bench.Config{
					Warmup: 2 * *warmup, Duration: *duration,
				})
				check(t, err)
				return sampleOf(w, r)
			},
		})
	}
	trials = append(trials, trial{name: "broadcast", run: broadcast, rows: []row{
		{"a message to 100,000 sleeping sessions: median", oneBroadcast, against(atMost)},
		{"… mean", meanBroadcast, nil},
		{"… in a burst of 25", burstBroadcast, nil},
	}})
	report(fmt.Sprintf("medians of %d × %v", *rounds, *duration), compare(t, trials, targets))
}
