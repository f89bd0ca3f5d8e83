package consensus

import "github.com/foxmq/foxmq/internal/consensus/event"

// Observer receives an engine's intermediate results, so that tests can check invariants that hold
// for every graph with at most f faulty members. Its methods must not call the engine.
// docs/internals/consensus.md defines the terms in sections Seeing and Fame.
type Observer interface {
	// StronglySeen is called when an event strongly sees a witness of the given round and none of
	// its parents does. Pending is the round being decided.
	StronglySeen(pending uint64, round int64, witness *event.Event)
	// Tally is called when a voter counts the votes of the previous round's witnesses
	// (its electors).
	Tally(voter *event.Event, electors int)
	// Vote is called for each vote on an undecided candidate. Distance is the voter's round minus
	// the pending round. A vote on a candidate that is inserted later is NO, and is not reported.
	Vote(pending uint64, voter, candidate *event.Event, yes bool, distance int64)
	// Fame is called when it is decided whether a witness of the pending round is famous. Distance
	// is the deciding voter's round minus the pending round, or 0 if no vote was needed, as for a
	// candidate that was inserted too late to be famous.
	Fame(pending uint64, candidate *event.Event, famous bool, distance int64)
}

// observeStrong reports a witness that an event strongly sees. The vertex of a Preview has no event
// and is not reported: the event may never be created.
func (e *Engine) observeStrong(h, w handle) {
	if o := e.cfg.Observer; o != nil && e.vertices[h].event != nil {
		o.StronglySeen(e.pending, e.vertices[w].round, e.vertices[w].event)
	}
}

func (e *Engine) observeTally(voter handle) {
	if o := e.cfg.Observer; o != nil {
		o.Tally(e.vertices[voter].event, len(e.scratch.voters))
	}
}

func (e *Engine) observeVote(v *vertex, c *candidate, distance int64) {
	if o := e.cfg.Observer; o != nil {
		o.Vote(e.pending, v.event, e.vertices[c.vertex].event, c.yes.has(v.voter), distance)
	}
}

func (e *Engine) observeFame(c *candidate, distance int64) {
	if o := e.cfg.Observer; o != nil && c.fame != undecided {
		o.Fame(e.pending, e.vertices[c.vertex].event, c.fame == famous, distance)
	}
}

// Vertices returns the highest number of vertices that were in use at the same time.
func (e *Engine) Vertices() int { return len(e.vertices) }

// Held returns the number of events that are not ancient.
func (e *Engine) Held() int { return len(e.window) }
