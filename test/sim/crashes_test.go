package sim

import "testing"

// short is a run of a few rounds in which nodes take snapshots.
func short(members int) Scenario {
	s := Scenario{Seed: 1, Members: members, Rounds: 1}
	s.Network = Network{Delay: 10e6, Jitter: 0.1}
	s.Gap, s.Away, s.SnapshotEvery = 50e6, 100e6, 1
	return s
}

// TestEveryPoint lets a node die at each moment of a short run at which it might: before, in the
// middle of and after any two of writing to a file, sending a message and applying a round. It
// starts again soon. If its machine loses power as well, nothing is lost that was synced. Of four
// nodes it takes one moment in seven without FOXMQ_LONG.
func TestEveryPoint(t *testing.T) {
	t.Parallel()
	every := map[int]int{1: 1, 4: 7} // a prime, so that no point of a repeating pattern is always skipped
	switch {
	case testing.Short():
		every[1], every[4] = 7, 101
	case long:
		every[4] = 1
	}
	for _, members := range []int{1, 4} {
		sc := short(members)
		everyPoint(t, sc, every[members])
		sc.Fate, sc.Sync = PowerLost, true
		everyPoint(t, sc, every[members])
	}
}

func everyPoint(t *testing.T, sc Scenario, every int) {
	t.Helper()
	w := New(sc)
	if _, failure := w.Run(); failure != nil {
		t.Fatal(failure)
	}
	for sc.KillAt = 1; sc.KillAt <= w.points; sc.KillAt += every {
		if _, failure := New(sc).Run(); failure != nil {
			t.Fatalf("%v\nrepeat with: go run ./test/sim/simulate -watch -replay '%v'", failure, sc)
		}
	}
	t.Logf("%d members: %d points", sc.Members, w.points)
}

// TestCrashKinds runs each sort of crash a few times and looks whether nodes died at all.
func TestCrashKinds(t *testing.T) {
	t.Parallel()
	for _, k := range crashKinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			lives, full := 0, false
			for s := uint64(1); s <= 5; s++ {
				if testing.Short() && (lives > 0 || full) {
					break
				}
				sc, err := Named(k.name, s)
				if err != nil {
					t.Fatal(err)
				}
				if testing.Short() {
					sc.Rounds = 10
				}
				w := New(sc)
				if _, failure := w.Run(); failure != nil {
					t.Fatalf("%v\nrepeat with: go run ./test/sim/simulate -watch -replay '%v'", failure, sc)
				}
				full = full || sc.Full
				for _, l := range w.check.logs {
					lives += l.host.life
				}
			}
			if lives == 0 && !full {
				t.Error("no node died")
			}
		})
	}
}
