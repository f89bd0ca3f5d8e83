package flow

import "testing"

func TestALossThatIsTakenBackHidesNoLaterOne(t *testing.T) {
	var l Losses
	for _, step := range []struct{ count, want uint64 }{{0, 0}, {300, 300}, {100, 300}, {150, 350}, {150, 350}} {
		if got := l.Total(func() uint64 { return step.count }); got != step.want {
			t.Errorf("at a count of %d, the total is %d, want %d", step.count, got, step.want)
		}
	}
}
