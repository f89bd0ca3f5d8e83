package sim

import "testing"

// TestRoundRobinHalvesTheEvents also shows that members that are down or do not use round robin
// cause no extra events.
func TestRoundRobinHalvesTheEvents(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		dead, hasty int
		most        float64 // events per round
	}{{0, 0, 4.2}, {1, 0, 4.2}, {0, 1, 10}} {
		sc := Scenario{Kind: "turns", Seed: 1, Members: 4, Rounds: 300, Turns: Turns{Turn: 8e6, Hasty: c.hasty}}
		sc.Network, sc.Gap, sc.Dead = Network{Delay: 400e3, Jitter: 0.5}, 2e6, c.dead
		r, failure := New(sc).Run()
		if failure != nil {
			t.Fatal(failure)
		}
		l := distribution(r.Latency, float64(r.Events)/float64(r.Rounds))
		t.Logf("%+v: %+v", c, l)
		if l.Events > c.most || int64(l.P99) > sc.Turn {
			t.Errorf("%+v: %+v, want no wait for a missed turn", c, l)
		}
	}
}

func TestRoundRobinUnderFaults(t *testing.T) {
	t.Parallel()
	for seed := range seedCount(2, 40) {
		sc, err := Named("turns", seed)
		if err != nil {
			t.Fatal(err)
		}
		if _, failure := New(sc).Run(); failure != nil {
			t.Errorf("seed %d: %v", seed, failure)
		}
	}
}
