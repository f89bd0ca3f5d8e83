package sim

import "testing"

// TestMembersChange runs a few seeds with changes of members. Each that heals must have come to its last list.
func TestMembersChange(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= seedCount(2, 30); seed++ {
		sc, err := Named("members", seed)
		if err != nil {
			t.Fatal(err)
		}
		w := New(sc)
		if _, failure := w.Run(); failure != nil {
			t.Fatal(Report(sc, failure))
		}
		if got := w.last().listIndex(); got != sc.Switches && !sc.Safety {
			t.Errorf("%d changes in %v", got, sc)
		}
	}
}
