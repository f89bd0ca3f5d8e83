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
	runs := seedCount(2, 10)
	if long {
		runs *= 4
	}

	for seed := range runs {
		sc, err := Named("turns", seed)
		if err != nil {
			t.Fatal(err)
		}
		if _, failure := New(sc).Run(); failure != nil {
			t.Errorf("seed %d: %v", seed, failure)
		}
	}
}

// A message from an idle cluster needs two rounds. Each takes two events of every member, or one in
// round robin.
func TestAQuietClusterMakesFewEvents(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		members int
		turn    int64
		most    float64 // events for each message and member
	}{{4, 0, 4.6}, {7, 0, 4.6}, {4, 8e6, 2.5}, {7, 8e6, 2.5}} {
		sc := Scenario{Kind: "turns", Seed: 1, Members: c.members, Rounds: 200, Turns: Turns{Turn: c.turn}}
		sc.Network = Network{Delay: 250e3, Jitter: 0.2}
		sc.Gap = 1e9
		r, failure := New(sc).Run()
		if failure != nil {
			t.Fatal(failure)
		}

		// Each member has reported the latency of each message.
		l := distribution(r.Latency, float64(r.Events)/float64(len(r.Latency)))
		t.Logf("%+v: %+v", c, l)
		if l.Events > c.most {
			t.Errorf("%+v: %.1f events", c, l.Events)
		}
	}
}
