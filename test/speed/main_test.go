// Package speed measures real nodes for make bench; docs/internals/benchmarks.md describes the
// measurements. It prints figures and does not fail on them.
// Processor time and memory are measured on Linux only.
package speed

import (
	"flag"
	"log"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

var (
	measuring   = flag.Bool("figures", false, "measure; without it only the tools themselves are tested")
	onlyRows    = flag.String("rows", "", "comma-separated `names` of what to measure (default: all)")
	onlyTargets = flag.String("targets", "", "comma-separated `names` of the brokers to measure (default: all)")
	rounds      = flag.Int("rounds", 3, "`number` of runs of each row with each broker")
	duration    = flag.Duration("duration", 2*time.Second, "`time` that a run measures")
	warmup      = flag.Duration("warmup", 500*time.Millisecond, "`time` that a run goes before it measures")
	program     = flag.String("foxmq", "", "absolute `path` of the foxmq to measure (default: build it)")
	other       = flag.String("other", "",
		"absolute `path` of another foxmq to compare it with; OF=hosts, networks and telemetry take several, as in $PATH")
	binDir = flag.String("bin", "../../bin", "`directory` with mochi and nats-server, and for profiles")
)

func TestMain(m *testing.M) {
	if settings := os.Getenv(relayVariable); settings != "" {
		log.Fatal("relay: ", runRelay(settings))
	}
	if settings := os.Getenv(crowdVariable); settings != "" {
		log.Fatal("crowd: ", runCrowd(settings))
	}
	if settings := os.Getenv(bareVariable); settings != "" {
		log.Fatal("bare link: ", runBareEnd(settings))
	}
	m.Run()
	cluster.Cleanup()
}

// needFigures skips a measurement that was not asked for.
func needFigures(t *testing.T) {
	t.Helper()
	if !*measuring {
		t.Skip("a measurement; see docs/internals/benchmarks.md")
	}
	if *rounds < 1 || *duration <= 0 || *warmup <= 0 {
		t.Fatal("-rounds, -duration and -warmup must be more than 0")
	}
}

// choose returns the elements that a comma-separated list names, or all if it is empty.
func choose[T any](t *testing.T, list string, all []T, name func(T) string) (chosen []T) {
	t.Helper()
	if list == "" {
		return all
	}
	var names []string
	for _, e := range all {
		names = append(names, name(e))
	}
	for wanted := range strings.SplitSeq(list, ",") {
		i := slices.Index(names, wanted)
		if i < 0 {
			t.Fatalf("unknown name %q: want one of %s", wanted, strings.Join(names, ", "))
		}
		chosen = append(chosen, all[i])
	}
	return chosen
}
