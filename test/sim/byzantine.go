package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/util/container"
)

// Liars says how many Byzantine members of each type there are; they are called liars here. They
// come first in the address book: twins, then puppets, then schemers. A driver (package driver) is
// the code that runs consensus for a correct node.
type Liars struct {
	Twins    int    // run two drivers with one key, each connected to a part of the cluster
	Puppets  int    // create random events without a driver
	Schemers int    // run a driver, but alter or withhold its events
	Scheme   string // name of the schemers' strategy
	Distort  int64  // every so many ns, liars choose anew how to distort their links; 0: they do not
}

// liars returns the number of Byzantine members, which are the first ones.
func (l *Liars) liars() int { return l.Twins + l.Puppets + l.Schemers }

// strategy is a named scheme, with the kind of scenario that tests it.
type strategy struct {
	name, kind string
	weight     int
	cluster    func(s *Scenario, r *rand.Rand) // generates the scenario, except for its liars
	start      func(w *World) scheme
}

// strategies lists the schemes of byzantine_schemes.go.
var strategies = []strategy{
	{"fork at first", "fork at first", 2, troubled, func(*World) scheme { return &equivocator{begins: atFirst} }},
	{"fork at witness", "fork at witness", 3, troubled, func(*World) scheme { return &equivocator{begins: atWitness} }},
	{
		"fork at vote", "fork at vote", 3, troubled,
		func(*World) scheme { return &equivocator{begins: atVote, differ: true} },
	},
	{"fork bomb", "fork bomb", 2, troubled, func(*World) scheme { return &bomber{} }},
	{"silent", "silent liar", 1, troubled, func(*World) scheme { return &withholder{lead: forever} }},
	{"late vote", "late vote", 2, troubled, func(w *World) scheme { return &withholder{lead: 1, half: w.chance(0.5)} }},
	{
		"late witness", "late witness", 2, troubled,
		func(w *World) scheme { return &withholder{lead: 2, half: w.chance(0.5)} },
	},
	{"one peer", "one peer", 2, troubled, func(*World) scheme { return &onePeerSender{} }},
	{"signatures", "signatures", 1, troubled, func(*World) scheme { return signer{} }},
	{"fabricate", "fabricate", 2, troubled, func(*World) scheme { return &rewriter{alter: fabricate} }},
	{"births", "births", 2, troubled, func(*World) scheme { return &rewriter{alter: misdate} }},
	{"times", "false times", 2, troubled, func(w *World) scheme { return &rewriter{alter: lieAboutTime(w)} }},
	{"coins", "false coins", 2, stalled, func(*World) scheme { return newCoinSplitter() }},
	{"orphans", "orphans", 1, troubled, func(*World) scheme { return &flooder{spoil: orphan} }},
	{"futures", "futures", 1, troubled, func(*World) scheme { return &flooder{spoil: fromFuture} }},
	{"collusion", "collusion", 1, troubledSeven, func(*World) scheme { return &colluder{} }},
}

// mixable are the strategies that can be combined with all other faults. Collusion needs two liars.
var mixable = slices.DeleteFunc(slices.Clone(strategies), func(s strategy) bool { return s.name == "collusion" })

// liarKinds generate scenarios with liars.
var liarKinds = append(container.Map(strategies, withSchemers),
	kind{"liars on thin links", 6, thinWithLiars},
	kind{"stalemate", 3, stalled},
	withSchemers(strategy{name: "fork at vote", kind: "split votes", weight: 2, cluster: stalled}),
)

// withSchemers returns the kind of scenario in which the maximum number of faulty members follow
// the strategy.
func withSchemers(st strategy) kind {
	return kind{st.kind, st.weight, func(s *Scenario, r *rand.Rand) {
		st.cluster(s, r)
		s.Schemers, s.Scheme = faults(s.Members), st.name
	}}
}

// troubled generates a cluster of four to seven members, whose links and clocks may have faults.
func troubled(s *Scenario, r *rand.Rand) {
	s.Members = pick(r, 4, 4, 4, 4, 5, 6, 7)
	s.randomNetwork(r)
	s.Gap = 3 * s.Delay
	s.Episodes = r.IntN(4) == 0
	s.Storm = r.IntN(4) == 0
	s.Skew = pick[int64](r, 0, 10e6)
}

// troubledSeven generates such a cluster of seven members, which tolerates two liars.
func troubledSeven(s *Scenario, r *rand.Rand) {
	troubled(s, r)
	s.Members = 7
}

// splitAudience connects each member to one of the twins a and b (hosts that run with the same
// key), or rarely to both. It assigns the members anew from time to time.
func (w *World) splitAudience(a, b *host) {
	a.audience, b.audience = make([]bool, w.sc.Members), make([]bool, w.sc.Members)
	for p := range w.members {
		both := w.chance(0.1)
		first := w.chance(0.5)
		a.audience[p] = first || both
		b.audience[p] = !first || both
	}
	w.underLoad(w.between(50*w.sc.Delay, 300*w.sc.Delay), func() { w.splitAudience(a, b) })
}
