// Package upgrade replaces the program of a cluster under load, node by node: nodes of a release
// and of the program under test make one cluster, in which faults happen as in any other.
//
// make upgrade-soak SEED=7 MINUTES=10 lets faults drawn from the seed happen for that long while
// both programs run.
package upgrade

import (
	"os"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// release is a released program.
type release struct {
	cluster.Program
	level   uint64 // the highest that it supports
	refusal string // what it says about the data of a higher level
	latest  bool
}

func thorough() bool { return *minutes > 0 || os.Getenv("FOXMQ_LONG") != "" }

// earlyRelease returns the program of a release that only the long run builds, since that takes a minute.
func earlyRelease(t *testing.T, number string) cluster.Program {
	t.Helper()
	if !thorough() {
		t.Skip("takes long; set FOXMQ_LONG")
	}
	return cluster.Program{Path: cluster.Release(t, number)}
}

// eachRelease runs a test for the first and the latest release in parallel, and with FOXMQ_LONG or
// -minutes for all. It skips a release that cannot be built, as in a shallow clone.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	for number, r := range map[string]release{
		"0.1.0": {level: 1, refusal: "this foxmq reads format 1 only; use the foxmq that wrote it"},
		"0.2.0": {level: 6, refusal: "this foxmq speaks up to 6; use a newer one"},
		"0.3.0": {level: 7, refusal: "this foxmq supports levels up to 7; use a newer one"},
		"0.4.0": {level: 8, refusal: "this foxmq supports levels up to 8; use a newer one"},
		"0.5.0": {level: 9, refusal: "this foxmq supports levels up to 9; use a newer one"},
		"0.6.0": {level: 10, refusal: "this foxmq supports levels up to 10; use a newer one", latest: true},
	} {
		t.Run(number, func(t *testing.T) {
			if r.level > level.First && !r.latest && !thorough() {
				t.Skip("takes long; set FOXMQ_LONG")
			}

			t.Parallel()
			r.Path = cluster.Release(t, number)
			test(t, r)
		})
	}
}
