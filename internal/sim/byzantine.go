package sim

import "math/rand/v2"

// Liars says how many Byzantine members of each type there are; they are called liars here. They come first in the address book: twins,
// then puppets, then schemers. A driver (package driver) is the code that runs consensus for a correct node.
type Liars struct {
	Twins    int    // run two drivers with one key, each connected to a part of the cluster
	Puppets  int    // create random events without a driver
	Schemers int    // run a driver, but alter or withhold its events
	Scheme   string // name of the schemers' strategy
}

// liars returns the number of Byzantine members, which are the first ones.
func (l *Liars) liars() int { return l.Twins + l.Puppets + l.Schemers }

// schemes maps the name of each Byzantine strategy to its constructor; see byzantine_schemes.go.
var schemes = map[string]func(w *World) scheme{
	"fork at first":   func(*World) scheme { return &equivocator{begins: atFirst} },
	"fork at witness": func(*World) scheme { return &equivocator{begins: atWitness} },
	"fork at vote":    func(*World) scheme { return &equivocator{begins: atVote, differ: true} },
	"fork bomb":       func(*World) scheme { return &bomber{} },
	"silent":          func(*World) scheme { return &withholder{lead: forever} },
	"late vote":       func(w *World) scheme { return &withholder{lead: 1, half: w.chance(0.5)} },
	"late witness":    func(w *World) scheme { return &withholder{lead: 2, half: w.chance(0.5)} },
	"one peer":        func(*World) scheme { return &onePeerSender{} },
	"signatures":      func(*World) scheme { return signer{} },
	"fabricate":       func(*World) scheme { return &rewriter{alter: fabricate} },
	"births":          func(*World) scheme { return &rewriter{alter: misdate} },
	"times":           func(w *World) scheme { return &rewriter{alter: lieAboutTime(w)} },
	"coins":           func(*World) scheme { return newCoinSplitter() },
	"orphans":         func(*World) scheme { return &flooder{spoil: orphan} },
	"futures":         func(*World) scheme { return &flooder{spoil: fromFuture} },
	"collusion":       func(*World) scheme { return &colluder{} },
}

// mixable are the schemes that can be combined with all other faults.
var mixable = []string{
	"fork at first", "fork at witness", "fork at vote", "fork bomb", "silent", "late vote", "late witness", "one peer",
	"signatures", "fabricate", "births", "times", "coins", "orphans", "futures",
}

// liarKinds generate scenarios with liars.
var liarKinds = []kind{
	{"fork at first", 2, schemers("fork at first")},
	{"fork at witness", 3, schemers("fork at witness")},
	{"fork at vote", 3, schemers("fork at vote")},
	{"fork bomb", 2, schemers("fork bomb")},
	{"silent liar", 1, schemers("silent")},
	{"late vote", 2, schemers("late vote")},
	{"late witness", 2, schemers("late witness")},
	{"one peer", 2, schemers("one peer")},
	{"signatures", 1, schemers("signatures")},
	{"fabricate", 2, schemers("fabricate")},
	{"births", 2, schemers("births")},
	{"false times", 2, schemers("times")},
	{"false coins", 2, prolonged("coins")},
	{"orphans", 1, schemers("orphans")},
	{"futures", 1, schemers("futures")},
	{"collusion", 1, colluding},
	{"stalemate", 3, stalled},
	{"split votes", 2, prolonged("fork at vote")},
}

// schemers returns a scenario generator for a cluster with the maximum number of faulty members, which all follow the named scheme: mostly
// one member of four, sometimes two of seven. Links, partitions and clocks may have faults, too.
func schemers(scheme string) func(s *Scenario, r *rand.Rand) {
	return func(s *Scenario, r *rand.Rand) {
		s.Members = pick(r, 4, 4, 4, 4, 5, 6, 7)
		s.Schemers, s.Scheme = faults(s.Members), scheme
		s.randomNetwork(r)
		s.Gap = 3 * s.Delay
		s.Episodes = r.IntN(4) == 0
		s.Storm = r.IntN(4) == 0
		s.Skew = pick[int64](r, 0, 10e6)
	}
}

// colluding generates a cluster of seven members, two of which collude.
func colluding(s *Scenario, r *rand.Rand) {
	schemers("collusion")(s, r)
	s.Members, s.Schemers = 7, 2
}

// splitAudience connects each member to one of the twins a and b (hosts that run with the same key), or rarely to both. It assigns the
// members anew from time to time.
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
