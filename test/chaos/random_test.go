package chaos

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/cluster"
)

// What the run of random faults is like: make chaos gives these.
var (
	chaosSeed    = flag.Uint64("seed", 0, "what everything random is drawn from; 0: FOXMQ_SEED")
	chaosMinutes = flag.Float64("minutes", 1, "for how long random faults happen")
	chaosFaults  = flag.String("faults", strings.Join(trial.Kinds, ",")+","+trial.Members, "the kinds of random faults")
)

// Faults drawn from a seed befall the nodes one after the other, each when all nodes are ready again after the last,
// while clients publish and receive and go from node to node. Afterwards nothing that was acknowledged is lost,
// everybody has received the same in one order, and the nodes have one stream and retain the same.
func TestRandomFaults(t *testing.T) {
	config := cluster.Config{Seed: seed()}
	kinds := strings.Split(*chaosFaults, ",")
	for _, kind := range kinds {
		if kind == trial.Members {
			config.Spares = 3
		} else if !slices.Contains(trial.Kinds, kind) {
			t.Fatalf("there is no fault %q", kind)
		}
	}
	s := trial.Start(t, trial.Config{Config: config})
	s.AwaitReady()
	s.AwaitProgress()
	s.InjectFor(time.Duration(*chaosMinutes*float64(time.Minute)), kinds)
	s.Finish()
}
