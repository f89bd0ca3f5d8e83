package consensus

import "github.com/foxmq/foxmq/internal/consensus/event"

// computeVertex computes a vertex's round and what it sees (its rows; see slab.go) from the
// results of its parents. docs/internals/consensus.md defines the terms of this file in sections
// Rounds and Seeing.
func (e *Engine) computeVertex(h handle) {
	e.mergeParents(h)
	strong := 0
	if e.vertices[h].parentRound == NegInf {
		e.clearSeen(h)
	} else {
		e.see(h)
		strong = e.seeStrongly(h)
	}

	v := &e.vertices[h]
	v.round = e.round(v, strong)
	if v.round == NegInf {
		e.clearSeen(h)
		v.generation = 0
		v.firstSelfWitness = 0
		v.firstWitness = 0
		return
	}

	e.findWitnesses(h)
	e.row(h, lastSee)[v.creator] = h
	e.row(h, firstSee)[v.creator] = v.firstSelfWitness
}

// mergeParents computes a vertex's fields parentRound, generation and descends.
func (e *Engine) mergeParents(h handle) {
	v := &e.vertices[h]
	v.parentRound = NegInf
	v.generation = 0
	v.descends = v.judge
	for _, p := range e.parents(h) {
		parent := &e.vertices[p]
		v.parentRound = max(v.parentRound, parent.round)
		v.generation = max(v.generation, parent.generation)
		v.descends = v.descends || parent.descends
	}
	v.generation++
}

func (e *Engine) clearSeen(h handle) {
	clear(e.row(h, lastSee))
	clear(e.row(h, firstSee))
	clear(e.row(h, stronglySee))
}

// round returns the round of a vertex. The argument strong is the number of members whose witness
// (first event of a round) the vertex strongly sees. The order of the cases matters.
func (e *Engine) round(v *vertex, strong int) int64 {
	switch {
	case v.judge && v.parentRound == NegInf:
		return int64(e.pending) - 1
	case v.ordered:
		return NegInf
	case len(e.judges) > 0 && !v.descends:
		if MutationsBuilt && e.cfg.Mutation == ParentlessAlwaysRound1 && v.parents == 0 {
			return 1
		}
		return NegInf
	case v.parents == 0:
		return int64(e.pending)
	case v.parentRound > NegInf && strong >= e.quorum:
		return v.parentRound + 1
	}
	return v.parentRound
}

// see computes which event of each member the vertex sees: of the events that its parents see, the
// one with the highest round. Of two in the same round it takes the one with the higher generation,
// but only if both are on the same branch. The firstSee entry for the vertex's own creator comes
// from the self-parent, as the definition of strongly seeing requires.
func (e *Engine) see(h handle) {
	last := e.row(h, lastSee)
	clear(last)
	for _, p := range e.parents(h) {
		for m, c := range e.row(p, lastSee) {
			if best := last[m]; c != best && c != 0 && (best == 0 || e.later(c, best)) {
				last[m] = c
			}
		}
	}

	v := &e.vertices[h]
	last[v.creator] = v.self
	first := e.row(h, firstSee)
	for m, c := range last {
		first[m] = e.vertices[c].firstSelfWitness
	}
	last[v.creator] = h
}

// later reports whether a replaces b as the latest event that is seen of their creator.
func (e *Engine) later(a, b handle) bool {
	x, y := &e.vertices[a], &e.vertices[b]
	return x.round > y.round ||
		x.round == y.round && x.generation > y.generation && x.firstSelfWitness == y.firstSelfWitness
}

// seeStrongly finds the witnesses of the parents' highest round (the parent round) that the vertex
// strongly sees, and counts them.
//
// The vertex sees a witness through member k if the latest event of k that the vertex sees also
// sees that witness. If k is the vertex's creator, the vertex's own firstSee row is used, in which
// the creator's entry still comes from the self-parent.
func (e *Engine) seeStrongly(h handle) (strong int) {
	e.inherit(h)
	e.countThrough(h)

	first, strongly := e.row(h, firstSee), e.row(h, stronglySee)
	for i, m := range e.scratch.members {
		if e.scratch.through[i] >= e.quorum {
			strongly[m] = first[m]
			e.observeStrong(h, first[m])
		}
	}

	for _, w := range strongly {
		if w != 0 {
			strong++
		}
	}
	return strong
}

// inherit marks the witnesses as strongly seen that are strongly seen by a parent with the same
// parent round as the vertex.
func (e *Engine) inherit(h handle) {
	strongly := e.row(h, stronglySee)
	clear(strongly)
	for _, p := range e.parents(h) {
		if e.vertices[p].parentRound != e.vertices[h].parentRound {
			continue
		}
		for m, w := range e.row(p, stronglySee) {
			if strongly[m] == 0 {
				strongly[m] = w
			}
		}
	}
}

// countThrough fills scratch.members with the members whose witness of the parent round the vertex
// sees but has not inherited as strongly seen, and scratch.through with the number of members
// through which it sees each of them.
func (e *Engine) countThrough(h handle) {
	v := &e.vertices[h]
	first, strongly := e.row(h, firstSee), e.row(h, stronglySee)
	members, through := e.scratch.members[:0], e.scratch.through[:0]
	for m, w := range first {
		if w != 0 && strongly[m] == 0 && e.vertices[w].round == v.parentRound {
			members = append(members, m)
			through = append(through, 0)
		}
	}

	for _, k := range e.row(h, lastSee) {
		row := e.row(k, firstSee)
		for i, m := range members {
			if row[m] == first[m] {
				through[i]++
			}
		}
	}
	e.scratch.members, e.scratch.through = members, through
}

// findWitnesses finds the two events with which the vertex's round began. firstSelfWitness is the
// earliest event of that round on the vertex's own branch. firstWitness, which may have any
// creator, is found by following the first parent of the same round while there is one.
func (e *Engine) findWitnesses(h handle) {
	v := &e.vertices[h]
	v.firstSelfWitness = h
	if self := &e.vertices[v.self]; self.round == v.round {
		v.firstSelfWitness = self.firstSelfWitness
	}

	v.firstWitness = h
	if v.round > v.parentRound {
		return
	}
	for _, p := range e.parents(h) {
		if parent := &e.vertices[p]; parent.round == v.round {
			v.firstWitness = parent.firstWitness
			return
		}
	}
}

// Preview describes the event that creator would make with the given parents if it were inserted
// now. Unknown and ancient parents are ignored.
func (e *Engine) Preview(creator int, parents []event.ID) Preview {
	h := e.alloc()
	defer e.release(h)
	e.vertices[h] = vertex{creator: creator, birth: e.pending}
	for _, id := range parents {
		if p := e.held[id].vertex; p != 0 && e.vertices[h].parents < e.members {
			e.addParent(h, p)
		}
	}

	e.computeVertex(h)
	v := &e.vertices[h]
	p := Preview{Round: v.round, Advances: v.round > e.vertices[v.self].round}
	e.countSeen(h, &p)
	return p
}

// countSeen fills in the counts of a Preview.
func (e *Engine) countSeen(h handle, p *Preview) {
	strong := e.row(h, stronglySee)
	for m, w := range e.row(h, firstSee) {
		if w == 0 {
			continue
		}
		switch e.vertices[w].round {
		case p.Round:
			p.Echoes++
			p.Near++
		case p.Round - 1:
			p.Near++
		}
		if p.Advances && strong[m] != 0 {
			p.Electors++
		}
	}
}
