package consensus

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// TestTimesKept checks the position of the median for every size of cluster and number of judges.
func TestTimesKept(t *testing.T) {
	for n := event.Members(1); n <= event.MaxMembers; n++ {
		f := n.Faulty()
		for judges := 1; judges <= int(n); judges++ {
			kept := timesKept(judges, f)
			median := kept / 2
			if kept < 1 || kept > judges || judges >= n.Quorum() && kept != judges {
				t.Fatalf("%d members: %d times of %d judges count", n, kept, judges)
			}

			for liars := range min(f, judges-1) + 1 {
				correct := judges - liars
				if median >= correct {
					t.Fatalf("%d members: %d liars of %d judges can set the time ahead", n, liars, judges)
				}
				if median < liars && correct > f {
					t.Fatalf("%d members: %d liars of %d judges can hold the time back", n, liars, judges)
				}
			}
		}
	}
}
