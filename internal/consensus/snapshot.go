package consensus

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Snapshot is the state from which another engine can continue. Snapshots after the same round are
// equal on all members, except for Events; of those, only the subset that [Snapshot.Common] returns
// is the same everywhere.
//
// Round numbers and consensus time continue when a new graph starts. If Judges and Births are
// empty, no round of the graph is decided yet, and its first round is Round+1. If Events is empty
// too, the snapshot is the start of a graph.
type Snapshot struct {
	Round  uint64     // the latest decided round, in this graph or an earlier one; 0 if there is none
	Judges []event.ID // the judges of that round

	// Births has, for each of this graph's last Config.RoundsKept rounds, the lowest
	// event.Event.BirthRound of its judges.
	Births []uint64

	Time   int64          // chained time (see Ordered) of the last transaction, ns since 1970
	Events []*event.Event // all events that are not ancient, parents before children
}

// Snapshot returns the engine's state. It shares only the events with the engine.
func (e *Engine) Snapshot() Snapshot {
	return Snapshot{
		Round:  e.pending - 1,
		Judges: slices.Clone(e.judges),
		Births: slices.Clone(e.births),
		Time:   e.last,
		Events: slices.Clone(e.window),
	}
}

// Common returns the events that every member has when it has decided the round: the judges and
// their ancestors, in the order of Events. The judges' IDs determine this set, because an ID is a
// hash that covers the parents. Which other events a member has depends on when they arrived. An
// engine that is restored without those other events decides the same rounds once they are
// inserted again.
func (s *Snapshot) Common() []*event.Event {
	indexOf := make(map[event.ID]int, len(s.Events))
	for i, ev := range s.Events {
		indexOf[ev.ID()] = i
	}

	common := make([]bool, len(s.Events))
	for _, id := range s.Judges {
		if i, held := indexOf[id]; held {
			common[i] = true
		}
	}

	// Parents come before their children, so one pass backwards reaches all ancestors.
	list := make([]*event.Event, 0, len(s.Events))
	for i, ev := range slices.Backward(s.Events) {
		if !common[i] {
			continue
		}
		list = append(list, ev)
		for k := range ev.Parents {
			claim := &ev.Parents[k]
			if at, held := indexOf[claim.ID]; held && linked(s.Events[at], ev, claim) {
				common[at] = true
			}
		}
	}
	slices.Reverse(list)
	return list
}

// Restore returns an engine that continues from a snapshot. Resume and Insert decide the same
// rounds as on the original engine. Restore returns an error if the snapshot is inconsistent.
func Restore(cfg Config, s Snapshot) (*Engine, error) {
	e := New(cfg)
	e.pending = s.Round + 1
	e.births = slices.Clone(s.Births)
	e.last = s.Time
	e.ancient = e.pending
	if len(s.Births) > 0 {
		e.ancient = s.Births[0]
	}

	for _, ev := range s.Events {
		if ev.Creator < cfg.Members && ev.BirthRound >= e.ancient && e.Get(ev.ID()) == nil {
			e.add(ev)
		}
	}

	judges, err := e.find(s.Judges)
	if err != nil {
		return nil, fmt.Errorf("restore consensus at round %d: %w", s.Round, err)
	}
	if len(judges) > 0 {
		e.markOrdered(judges)
		e.setJudges(judges)
	}

	e.recompute()
	return e, nil
}

// find returns the vertices of a snapshot's judges.
func (e *Engine) find(ids []event.ID) ([]handle, error) {
	if (len(ids) == 0) != (len(e.births) == 0) {
		return nil, fmt.Errorf("%d judges, but %d birth rounds; either both or neither must be 0",
			len(ids), len(e.births))
	}

	judges := make([]handle, len(ids))
	for i, id := range ids {
		judges[i] = e.held[id].vertex
		if judges[i] == 0 {
			return nil, fmt.Errorf("judge %v is not among the events", id)
		}
	}
	return judges, nil
}

// markOrdered marks the common ancestors of the latest decided round's judges: they were ordered
// in that round or earlier. This covers all ordered events, because later judges descend from
// earlier ones.
func (e *Engine) markOrdered(judges []handle) {
	for _, r := range e.receive(judges) {
		v := &e.vertices[r.vertex]
		v.ordered = true
		v.parents, v.self = 0, 0
	}
}
