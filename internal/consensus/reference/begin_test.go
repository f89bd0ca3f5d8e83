package reference_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// before is the last round before the graphs of these tests begin.
const before = 1000

// later returns the graph with all birth rounds raised, and without payloads. The events get
// other IDs, which may change the order of tied events; without payloads that does not change
// their times.
func later(g *graphtest.Graph, rounds uint64) *graphtest.Graph {
	moved := *g
	moved.Events = nil
	ids := map[event.ID]event.ID{}
	for _, old := range g.Events {
		ev := &event.Event{
			Creator: old.Creator, Seq: old.Seq, BirthRound: old.BirthRound + rounds, Time: old.Time, Coin: old.Coin,
			Parents: slices.Clone(old.Parents),
		}
		for i := range ev.Parents {
			claim := &ev.Parents[i]
			claim.BirthRound += rounds
			if id, known := ids[claim.ID]; known {
				claim.ID = id
			}
		}
		if err := ev.Seal(event.Domain{}); err != nil {
			panic(err) // its shape is that of the old one
		}
		ids[old.ID()] = ev.ID()
		moved.Events = append(moved.Events, ev)
	}
	return &moved
}

// TestABeginningIsAnEmptyGraph plays graphs after round 1000 as from round 1 on.
func TestABeginningIsAnEmptyGraph(t *testing.T) {
	forEachGraph(t, graphs()/10, func(g *graphtest.Graph) error {
		first, err := playFrom(later(g, 0), consensus.Snapshot{})
		if err != nil {
			return err
		}
		second, err := playFrom(later(g, before), consensus.Snapshot{Round: before, Time: 1e9})
		if err != nil || len(g.Faulty) > 0 { // of two events of a fork the one with the lower ID may be a judge
			return err
		}
		if len(first) != len(second) {
			return fmt.Errorf("%d rounds are decided from round 1 on, and %d later", len(first), len(second))
		}
		for i := range first {
			if a, b := first[i], second[i]; a != b {
				return fmt.Errorf("round %d is\n%s, and later\n%s", i+1, a, b)
			}
		}
		return nil
	})
}

// playFrom hands the graph to the engine and the oracle that go on from a beginning, and describes
// the rounds that both decide.
func playFrom(g *graphtest.Graph, beginning consensus.Snapshot) (rounds []string, err error) {
	p := newPair(g, consensus.NoMutation)
	if p.fast, err = consensus.Restore(config(g), beginning); err != nil {
		return nil, err
	}
	p.slow.Begin(beginning.Round, beginning.Time)
	p.ledger.rounds = beginning.Round
	for i, ev := range g.Events {
		decided, err := p.insert(ev)
		if err != nil {
			return nil, fmt.Errorf("after round %d, at event %d of %d: %w", beginning.Round, i+1, len(g.Events), err)
		}
		for _, r := range decided {
			rounds = append(rounds, describe(g, r, beginning.Round))
		}
	}
	return rounds, nil
}

// describe tells of a round what does not depend on IDs, with all rounds lowered.
func describe(g *graphtest.Graph, r consensus.Round, before uint64) string {
	place := func(id event.ID) int {
		return slices.IndexFunc(g.Events, func(ev *event.Event) bool { return ev.ID() == id })
	}
	var judges, events []int
	var times []int64
	for _, id := range r.Judges {
		judges = append(judges, place(id))
	}
	for _, o := range r.Events {
		events = append(events, place(o.Event.ID()))
		times = append(times, o.Time)
	}
	slices.Sort(events)
	return fmt.Sprint(r.Number-before, judges, events, times, r.Ancient-before)
}

// TestRestoredAfterABeginning starts nodes from snapshots of a graph that begins late, one of them
// before its first round.
func TestRestoredAfterABeginning(t *testing.T) {
	forEachGraph(t, graphs()/50, func(g *graphtest.Graph) error {
		return restoredFrom(consensus.Snapshot{Round: before}, later(g, before))
	})
}
