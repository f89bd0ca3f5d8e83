package graphtest

import (
	"math/rand/v2"
	"slices"
)

// plan has the random parameters of a graph.
type plan struct {
	kind       string
	members    int
	coinPeriod int
	roundsKept int
	events     int

	fewest   float64 // minimum fraction of the other members whose newest event an event takes as a parent, 0 to 1
	lone     float64 // probability that an event has at most one parent from another member
	delay    int     // maximum delay of an event from its creator to another member, in steps
	lockstep bool    // members create events in round-robin order instead of at random

	// Probability that an event takes parents only from its creator's half of the members (even or
	// odd numbers).
	halves float64

	far int // additional delay to the other half, in steps

	silent int // members that never create events
	slow   int // members that send most of their events late
	late   int // maximum additional delay of a slow member, in steps

	faulty     int     // number of Byzantine members; the next five fields describe their behaviour
	fork       float64 // probability that a faulty member starts another branch
	branches   int     // maximum number of branches into which a faulty member forks
	deep       int     // how many events before the member's latest one a branch may start
	fabricate  float64 // probability of a claim about a parent that is not true
	misdate    float64 // probability of a birth round other than the creator's first undecided round
	clock      int64   // ns per step
	skew       int64   // maximum offset of a member's clock, in ns
	frozen     float64 // share of the members whose clock stands still
	commonView bool    // all members share one consensus engine, to save time
}

// kinds are the kinds of graphs. Each kind modifies the default plan, and is chosen with a
// frequency proportional to its weight.
var kinds = []struct {
	name   string
	weight int
	refine func(p *plan, rng *rand.Rand)
}{
	{"gossip", 20, func(*plan, *rand.Rand) {}},
	{"lockstep", 10, func(p *plan, _ *rand.Rand) { p.lockstep = true }},
	{"silent", 8, func(p *plan, rng *rand.Rand) { p.silent = upTo(rng, (p.members-1)/3) }},
	{"slow", 14, func(p *plan, rng *rand.Rand) {
		p.slow = upTo(rng, (p.members-1)/3)
		p.late = 10 + rng.IntN(60)
		p.roundsKept = 1 + rng.IntN(3)
	}},
	{"halves", 6, func(p *plan, rng *rand.Rand) {
		p.halves = 0.5 + rng.Float64()/2.2
		p.fewest = 1
		p.lockstep = rng.IntN(2) == 0
		p.coinPeriod = 3
	}},
	{"oceans", 10, func(p *plan, rng *rand.Rand) {
		p.far = 1 + rng.IntN(4*p.members)
		p.fewest = 1
		p.lockstep = true
		p.delay = rng.IntN(2)
	}},
	{"forks", 14, func(p *plan, rng *rand.Rand) {
		p.faulty = upTo(rng, (p.members-1)/3)
		p.fork = 0.05 + rng.Float64()/3
		p.branches = 2
		p.deep = 1 + rng.IntN(20)
	}},
	{"fork bomb", 6, func(p *plan, rng *rand.Rand) {
		p.faulty = upTo(rng, (p.members-1)/3)
		p.fork = 0.6
		p.branches = 3 + rng.IntN(5)
		p.deep = 30
	}},
	{"lies", 8, func(p *plan, rng *rand.Rand) {
		p.faulty = upTo(rng, (p.members-1)/3)
		p.fabricate = 0.1 + rng.Float64()/2
		p.roundsKept = 1 + rng.IntN(5)
	}},
	{"births", 6, func(p *plan, rng *rand.Rand) {
		p.faulty = upTo(rng, (p.members-1)/3)
		p.misdate = 0.2 + rng.Float64()/2
		p.roundsKept = 1 + rng.IntN(3)
	}},
	{"everything", 10, func(p *plan, rng *rand.Rand) {
		p.faulty = upTo(rng, (p.members-1)/3)
		p.fork = rng.Float64() / 4
		p.branches = 2 + rng.IntN(3)
		p.deep = 1 + rng.IntN(20)
		p.fabricate, p.misdate = rng.Float64()/4, rng.Float64()/4
		p.slow = rng.IntN(2)
		p.late = 40
		p.roundsKept = 1 + rng.IntN(3)
		p.coinPeriod = 3 + rng.IntN(2)
	}},
	{"beyond f", 4, func(p *plan, rng *rand.Rand) {
		p.faulty = upTo(rng, p.members)
		p.fork = rng.Float64() / 3
		p.branches = 2 + rng.IntN(3)
		p.deep = 1 + rng.IntN(20)
		p.fabricate, p.misdate = rng.Float64()/4, rng.Float64()/4
	}},
}

// draw generates the plan of a seed. Every 200th seed gives a long graph, and every 500th a
// large cluster.
func draw(rng *rand.Rand, seed uint64) plan {
	p := plan{
		members:    members(rng),
		coinPeriod: 3 + rng.IntN(4),
		roundsKept: []int{1, 2, 3, 5, 26}[rng.IntN(5)],
		fewest:     rng.Float64(),
		delay:      rng.IntN(8),
		clock:      []int64{0, 1, 1000, 1e6}[rng.IntN(4)],
		skew:       []int64{0, 0, 10, 1e9}[rng.IntN(4)],
	}
	if rng.IntN(3) == 0 {
		p.lone = rng.Float64()
	}
	if rng.IntN(4) == 0 {
		p.frozen = rng.Float64()
	}
	p.events = 10 + rng.IntN(34*p.members)
	switch {
	case seed%200 == 1:
		p.makeLong(rng)
	case seed%500 == 2:
		p.makeLarge(rng)
	}
	p.refine(rng)
	return p
}

// refine chooses a random kind of graph and applies it to the plan.
func (p *plan) refine(rng *rand.Rand) {
	var lots []int
	for i, k := range kinds {
		lots = append(lots, slices.Repeat([]int{i}, k.weight)...)
	}
	k := kinds[lots[rng.IntN(len(lots))]]
	p.kind = k.name
	k.refine(p, rng)
}

// makeLong changes the plan to a graph with about 60 decided rounds, so that most events
// become ancient.
func (p *plan) makeLong(rng *rand.Rand) {
	p.members = 1 + rng.IntN(4)
	p.events = 170 * p.members
	p.fewest = 0.9
	p.lone = 0
	p.delay = rng.IntN(2)
	p.roundsKept = []int{5, 5, 26}[rng.IntN(3)]
}

func (p *plan) makeLarge(rng *rand.Rand) {
	p.members = 8 + rng.IntN(24)
	p.events = 12 * p.members
	p.fewest = 0.8
	p.lone = 0
	p.delay = rng.IntN(4)
	p.commonView = true
}

// members returns the random size of a small cluster, most often 4.
func members(rng *rand.Rand) int {
	return []int{1, 2, 3, 4, 4, 4, 4, 4, 5, 5, 6, 7}[rng.IntN(12)]
}

// upTo returns a random number from 1 to most, or 0 if most is less than 1.
func upTo(rng *rand.Rand, most int) int {
	if most < 1 {
		return 0
	}
	return 1 + rng.IntN(most)
}
