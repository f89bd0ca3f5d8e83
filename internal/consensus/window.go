package consensus

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// add adds an event to the window (the events that are not too old to be ordered) and creates its
// vertex, linked to its parents.
func (e *Engine) add(ev *event.Event) handle {
	h := e.alloc()
	e.vertices[h] = vertex{event: ev, creator: ev.Creator, birth: ev.BirthRound}
	for i := range ev.Parents {
		p := e.parent(ev, &ev.Parents[i])
		if p.vertex == 0 {
			continue
		}
		e.addParent(h, p.vertex)
		if MutationsBuilt {
			e.vertices[h].depth = max(e.vertices[h].depth, e.vertices[p.vertex].depth+1)
		}
	}

	e.active = append(e.active, h)
	e.window = append(e.window, ev)
	e.held[ev.ID()] = heldEvent{ev, h}
	return h
}

// parent returns the event that claim, an entry of child.Parents, refers to, if the engine holds
// that event and it matches the claim.
func (e *Engine) parent(child *event.Event, claim *event.Parent) heldEvent {
	if p := e.held[claim.ID]; linked(p.event, child, claim) {
		return p
	}
	return heldEvent{}
}

// linked reports whether p matches the child's claim about a parent, and is older than the child if
// both have one creator. p may be nil.
func linked(p, child *event.Event, claim *event.Parent) bool {
	if p == nil || p.Creator != claim.Creator || p.Seq != claim.Seq || p.BirthRound != claim.BirthRound {
		return false
	}
	return claim.Creator != child.Creator || p.Time < child.Time
}

// leastBirth returns the lowest birth round of the vertices. The list must not be empty.
func (e *Engine) leastBirth(list []handle) uint64 {
	least := e.vertices[list[0]].birth
	for _, h := range list {
		least = min(least, e.vertices[h].birth)
	}
	return least
}

// expireAncient raises the birth round below which events are ancient to the oldest entry of
// Engine.births, removes the events below it, and returns those that were not ordered. The
// threshold never falls, because a judge descends from a judge of the previous round and no event
// has a lower birth round than its parents.
func (e *Engine) expireAncient() (stale []*event.Event) {
	if extra := len(e.births) - e.cfg.RoundsKept; extra > 0 {
		e.births = slices.Delete(e.births, 0, extra)
	}
	if e.births[0] <= e.ancient {
		return nil
	}
	e.ancient = e.births[0]

	old := func(ev *event.Event) bool { return ev.BirthRound < e.ancient }
	for _, ev := range e.window {
		if !old(ev) {
			continue
		}
		if h := e.held[ev.ID()].vertex; h != 0 && !e.vertices[h].ordered {
			stale = append(stale, ev)
		}
		delete(e.held, ev.ID())
	}
	e.window = slices.DeleteFunc(e.window, old)
	return stale
}
