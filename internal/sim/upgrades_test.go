package sim

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// TestUpgrades replaces programs in one cluster after another, and looks whether they rise at all.
func TestUpgrades(t *testing.T) {
	t.Parallel()
	risen, upgradeSeeds := uint64(0), seedCount(2, 12)
	for s := uint64(1); s <= upgradeSeeds; s++ {
		sc, err := Named("upgrades", s)
		if err != nil {
			t.Fatal(err)
		}
		w := New(sc)
		if _, failure := w.Run(); failure != nil {
			t.Fatal(Report(sc, failure))
		}
		if w.risen() > 0 {
			risen++
		}
	}
	if t.Logf("%d of %d clusters have risen", risen, upgradeSeeds); risen < max(1, upgradeSeeds/4) {
		t.Error("hardly any cluster rises")
	}
}

// risen returns how many nodes have risen above the first level.
func (w *World) risen() int {
	return len(slices.DeleteFunc(slices.Clone(w.check.logs), func(l *nodeRecord) bool { return l.host.state.level == level.First }))
}
