package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
	"github.com/foxmq/foxmq/internal/consensus/reference"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// Runs whose seed is a multiple of oracleEvery are compared with the reference implementation
	// (the oracle).
	oracleEvery = 20
	// oracleMembers is the largest cluster that is compared. The oracle recomputes everything after
	// each event, which takes time proportional to the square of the number of events.
	oracleMembers = 7
	// oracleEvents limits the compared events for the same reason. With four members that is
	// usually the whole run.
	oracleEvents = 1500
	// In runs whose seed is a multiple of shuffleEvery, a node's graph is inserted again in
	// another order.
	shuffleEvery = 5
)

// crossCheck checks the graph of a node that saw the whole run with the oracle and with engines
// that receive it in another order.
func (w *World) crossCheck() {
	l := container.Find(w.check.logs, func(l *nodeRecord) bool {
		return !l.host.crashed && l.host.started && !l.forgot
	})
	if l == nil || w.check.failure != nil {
		return
	}
	if w.sc.Seed%oracleEvery == 0 && w.sc.Members <= oracleMembers {
		w.compareWithReference(l.events)
	}
	if w.sc.Seed%shuffleEvery == 0 {
		w.shuffle(l)
	}
}

// engine returns an engine without events.
func (w *World) engine() *consensus.Engine {
	return consensus.New(consensus.Config{Members: w.sc.Members, Mutation: w.sc.Mutation})
}

// compareWithReference compares the engine with the reference implementation after each event.
func (w *World) compareWithReference(events []*event.Event) {
	fast := w.engine()
	slow := reference.New(w.sc.Members, consensus.DefaultCoinPeriod, consensus.DefaultRoundsKept)
	slow.Check()
	for i, e := range events[:min(len(events), oracleEvents)] {
		same := slices.EqualFunc(fast.Insert(e), slow.Insert(e), agree)
		if err := slow.Violation(); err != nil {
			w.check.fail(MatchesReference, "event %d, %v: %v", i, e.ID(), err)
		}
		if !same || fast.Pending() != slow.Pending() {
			w.check.fail(MatchesReference,
				"results differ after event %d (%v); the engine decided up to round %d, the reference up to %d",
				i, e.ID(), fast.Pending()-1, slow.Pending()-1)
		}
		w.compareRounds(fast, slow, events[max(0, i-oracleRecent):i+1])
		if w.check.failure != nil {
			return
		}
	}
}

// oracleRecent is the number of latest events whose rounds are compared after each new one.
const oracleRecent = 100

func (w *World) compareRounds(fast *consensus.Engine, slow *reference.Oracle, events []*event.Event) {
	for _, e := range events {
		id := e.ID()
		if fast.RoundOf(id) != slow.RoundOf(id) || fast.Witness(id) != slow.Witness(id) {
			w.check.fail(MatchesReference,
				"event %v: the engine says round %d, witness %t; the reference says round %d, witness %t",
				id, fast.RoundOf(id), fast.Witness(id), slow.RoundOf(id), slow.Witness(id))
		}
	}
}

// shuffle inserts a node's events into a new engine in another order, and checks that the engine
// decides the same rounds.
func (w *World) shuffle(l *nodeRecord) {
	g := graphtest.Graph{Seed: w.sc.Seed, Events: l.events}

	// So much disorder that the last event may arrive before the first.
	rounds := g.Shuffle(4, 4*len(l.events), w.engine())
	for i, r := range rounds {
		if i >= len(w.check.decided) || !agree(r, w.check.decided[i]) {
			w.check.fail(AnyArrival, "round %d differs", r.Number)
			return
		}
	}
	if len(rounds) < l.rounds {
		w.check.fail(AnyArrival, "%d rounds are decided, not %d", len(rounds), l.rounds)
	}
}

// shadow is an engine that was restored from a snapshot of a node's engine. It receives the same
// events and must decide the same rounds.
type shadow struct {
	host   *host
	life   int
	engine *consensus.Engine
	rounds int // rounds that are still to be compared
}

// shadowRounds is the number of rounds for which a restored engine is compared.
const shadowRounds = 8

// updateShadow compares a node with its shadow, or takes a snapshot for a new one.
func (c *checker) updateShadow(h *host, r *driver.Ready) {
	s := &c.shadow
	switch {
	case h.replaying:
	case s.engine == nil:
		if len(r.Ordered) > 0 && c.rng.IntN(4*len(c.logs)) == 0 {
			c.startShadow(h)
		}
	case s.host == h && s.life == h.life:
		s.follow(c, r)
	case s.host.life != s.life:
		s.engine = nil
	}
}

func (c *checker) startShadow(h *host) {
	cfg := consensus.Config{Members: c.w.sc.Members, Mutation: c.w.sc.Mutation}
	engine, err := consensus.Restore(cfg, h.driver.Engine().Snapshot())
	if err != nil {
		c.fail(RestoredAlike, "cannot restore an engine from the snapshot of node %d: %v", h.index, err)
		return
	}
	c.shadow = shadow{h, h.life, engine, shadowRounds}
}

func (s *shadow) follow(c *checker, r *driver.Ready) {
	var rounds []consensus.Round
	for _, e := range r.Persist {
		rounds = append(rounds, s.engine.Insert(e)...)
	}
	if !slices.EqualFunc(rounds, r.Ordered, equalRounds) {
		c.fail(RestoredAlike,
			"node %d decides %d rounds from round %d on, which differ from the %d of an engine restored from its snapshot",
			s.host.index, len(r.Ordered), s.host.driver.Engine().Pending()-uint64(len(r.Ordered)), len(rounds))
	}
	s.rounds -= len(rounds)
	if s.rounds <= 0 {
		s.engine = nil
	}
}

// equalRounds reports whether two decided rounds are equal, including their stale events.
func equalRounds(a, b consensus.Round) bool {
	return agree(a, b) && slices.EqualFunc(a.Stale, b.Stale, func(x, y *event.Event) bool { return x.ID() == y.ID() })
}
