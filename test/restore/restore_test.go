// Package restore puts copies of data directories back as operators do who have lost everything:
// under load each node was stopped, copied and started again, one after the other, so that the
// copies are of different times.
//
// plan.go says what happens in one life of a cluster, all of it drawn from a seed; life.go does it,
// and clients.go holds what the cluster has afterwards against what was acknowledged.
//
// make restores LIVES=100 SEED=7 goes through that many lives.
package restore

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// What make restores gives.
var (
	seed  = flag.Uint64("seed", 1, "what the first life is drawn from; each further one has the next number")
	lives = flag.Int("lives", 0, "how many lives there are; 0: 1, or 100 if FOXMQ_LONG is set")
)

func TestMain(m *testing.M) {
	code := m.Run()
	cluster.Cleanup()
	os.Exit(code)
}

// TestCopies: the nodes order again from whatever copies they are given, in whatever order they
// start, and have everything that was acknowledged before the newest copy was begun.
func TestCopies(t *testing.T) {
	longest, count := time.Second, 1
	if os.Getenv("FOXMQ_LONG") != "" {
		count = 100
	}
	if *lives > 0 || count > 1 {
		longest, count = 5*time.Second, cmp.Or(*lives, count)
	}
	var waits []time.Duration
	for k := range count {
		p := draw(*seed+uint64(k), longest)
		t.Run(fmt.Sprint("seed=", p.seed), func(t *testing.T) {
			t.Log(p)
			waits = append(waits, live(t, p))
		})
	}
	slices.Sort(waits)
	if len(waits) > 0 {
		t.Logf("%d of %d lives went on, after %.1fs (median), %.1fs (longest)", len(waits), count,
			waits[len(waits)/2].Seconds(), waits[len(waits)-1].Seconds())
	}
}
