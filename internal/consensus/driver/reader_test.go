package driver

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

func TestReaderOnlyOrders(t *testing.T) {
	log := logOf(t, 20)
	n := start(4, Reader)
	n.cfg.Refills = func() bool { return true } // as on every node
	gap := len(log) / 2
	n.hand(0, log[:gap]...)
	n.hand(0, log[gap+1:]...)
	if got := n.Lacking(0, 9); !slices.Equal(got, []event.ID{log[gap].ID()}) || n.NextTick() != 0 {
		t.Errorf("it lacks %v, and has a timer at %d", got, n.NextTick())
	}

	r := n.hand(0, log[gap])
	s := n.Status()
	if len(r.Ordered) == 0 || len(r.Send) > 0 || s.Waiting > 0 || s.Memory == Forgotten || n.Own() != nil {
		t.Errorf("it orders %d rounds and sends %d messages: %+v", len(r.Ordered), len(r.Send), s)
	}
}

// A feed has a branch before the events that have made its feeder accept it.
func TestReaderTakesBranchesFromItsFeeder(t *testing.T) {
	for feeder, want := range []int{defaultBranches, 2 * defaultBranches} {
		n := start(4, Reader)
		for i := range 2 * defaultBranches {
			n.hand(feeder, makeEvent(t, event.Event{Creator: 0, Seq: 1, BirthRound: 1, Time: int64(i)}))
		}
		if got := len(n.Tips(0)); got != want {
			t.Errorf("from member %d it takes %d branches, want %d", feeder, got, want)
		}
	}
}
