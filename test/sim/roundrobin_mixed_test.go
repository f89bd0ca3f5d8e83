package sim

import (
	"fmt"
	"testing"
)

// Each member decides for itself whether it uses round robin, so any mix must be about as good as
// the worse of the two pure modes.
func TestMembersMayDisagreeOnRoundRobin(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members, dead int
		gap           int64 // between a member's transactions
	}{{4, 0, 1e9}, {4, 0, 1e6}, {4, 1, 1e9}, {4, 1, 1e6}, {7, 0, 1e9}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			run := func(hasty int) (p50, p99, events float64) {
				sc := Scenario{Kind: "turns", Seed: 1, Members: c.members, Rounds: 60}
				sc.Turns = Turns{Turn: 8e6, Hasty: hasty}
				sc.Network = Network{Delay: 250e3, Jitter: 0.2}
				sc.Gap = c.gap
				sc.Dead = c.dead
				r, failure := New(sc).Run()
				if failure != nil {
					t.Fatal(failure)
				}

				l := distribution(r.Latency, float64(r.Events)/float64(len(r.Latency)))
				t.Logf("%d without round robin: %+v", hasty, l)
				return float64(l.P50), float64(l.P99), l.Events
			}

			slowP50, slowP99, _ := run(0)
			_, _, mostEvents := run(c.members)
			for hasty := 1; hasty < c.members; hasty++ {
				p50, p99, events := run(hasty)
				if p50 > 1.25*slowP50 || p99 > 1.5*slowP99 || events > 1.25*mostEvents {
					t.Errorf("%d members without round robin are worse than all or none", hasty)
				}
			}
		})
	}
}
