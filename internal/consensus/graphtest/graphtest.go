// Package graphtest generates random hashgraphs for tests. They are built by correct members with
// slow and lossy links, and by faulty ones, in some graphs more than f. The same seed always gives
// the same graph.
package graphtest

import (
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// View is the part of a node's consensus engine that is needed to generate a graph. Correct members
// give their events the result of Pending, the first undecided round, as event.Event.BirthRound.
type View interface {
	Insert(ev *event.Event) []consensus.Round
	Pending() uint64
	Ancient() uint64
}

// Open is a function that returns a new, empty View. Its arguments are as in consensus.Config.
type Open func(members, coinPeriod, roundsKept int) View

// Graph is a hashgraph with its consensus parameters.
type Graph struct {
	Seed       uint64
	Kind       string
	Members    int
	CoinPeriod int
	RoundsKept int
	Faulty     []int          // the members that fork or create invalid events
	Events     []*event.Event // in an order in which a node may insert them
}

// Random generates the graph of a seed.
func Random(seed uint64, open Open) *Graph {
	rng := rand.New(rand.NewPCG(seed, 0x9a7f))
	p := draw(rng, seed)
	w := newWorld(p, rng, open)
	w.run()
	return &Graph{
		Seed: seed, Kind: p.kind, Members: p.members, CoinPeriod: p.coinPeriod, RoundsKept: p.roundsKept,
		Faulty: container.Indexes(p.members, func(m int) bool { return w.nodes[m].faulty }), Events: w.order,
	}
}

// Sound reports whether at most f members are faulty, so that all guarantees of consensus hold.
func (g *Graph) Sound() bool { return len(g.Faulty) <= (g.Members-1)/3 }

// LeastCorrectJudges returns how many judges of correct members each round of a sound graph has at
// least. docs/internals/consensus.md, section Judges, has the proof.
func LeastCorrectJudges(members int) int {
	q, f := event.Members(members).Quorum(), event.Members(members).Faulty()
	return min(q-f, 2*q-members-f+1)
}

// Shuffle inserts the graph's events into a view in another order, each up to disorder positions
// late, and returns the rounds that it decides.
func (g *Graph) Shuffle(seed uint64, disorder int, view View) []consensus.Round {
	return g.ShuffleInto(NewIntake(view), seed, disorder)
}

// ShuffleInto is like Shuffle, but uses an existing intake that may already have some of
// the events.
func (g *Graph) ShuffleInto(in *Intake, seed uint64, disorder int) []consensus.Round {
	rng := rand.New(rand.NewPCG(g.Seed, seed))
	late := make([][]*event.Event, len(g.Events)+disorder+1)
	for i, ev := range g.Events {
		at := i + rng.IntN(disorder+1)
		late[at] = append(late[at], ev)
	}
	var rounds []consensus.Round
	for _, events := range late {
		for _, i := range rng.Perm(len(events)) {
			_, decided := in.Offer(events[i])
			rounds = append(rounds, decided...)
		}
	}
	return rounds
}

// Intake buffers events until they can be inserted into a view: their parents must be inserted or
// ancient, and their birth round must not be in the future. It is a simple version of what the
// driver does.
type Intake struct {
	view    View
	known   map[event.ID]bool
	waiting []*event.Event
}

// NewIntake returns an empty intake for a view.
func NewIntake(view View) *Intake { return &Intake{view: view, known: map[event.ID]bool{}} }

// Offer adds an event. It returns all events that it could insert because of that, in order, and
// the rounds that they decided.
func (in *Intake) Offer(ev *event.Event) (inserted []*event.Event, decided []consensus.Round) {
	in.waiting = append(in.waiting, ev)
	for {
		// From the start, since earlier events may have waited for the last one inserted.
		i := slices.IndexFunc(in.waiting, in.ready)
		if i < 0 {
			return inserted, decided
		}
		w := in.waiting[i]
		in.waiting = slices.Delete(in.waiting, i, i+1)
		in.known[w.ID()] = true
		decided = append(decided, in.view.Insert(w)...)
		inserted = append(inserted, w)
	}
}

// Has reports whether an event has been inserted.
func (in *Intake) Has(id event.ID) bool { return in.known[id] }

func (in *Intake) ready(ev *event.Event) bool {
	missing := func(p event.Parent) bool { return !in.known[p.ID] && p.BirthRound >= in.view.Ancient() }
	return ev.BirthRound <= in.view.Pending() && !slices.ContainsFunc(ev.Parents, missing)
}
