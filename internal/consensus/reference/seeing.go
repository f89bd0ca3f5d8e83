package reference

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/util/container"
)

// facts are the results computed for an event, given the latest judges. See
// docs/internals/consensus.md, sections Rounds and Seeing.
type facts struct {
	round       int64 // consensus.NegInf if the event takes no part in elections
	parentRound int64 // the highest round of its parents
	generation  int   // 0 for events of round −∞, else one more than the highest among its parents
	descends    bool  // it is a judge of the last decided round or descends from one

	// By member: the latest event of that member that it sees, on the branch that lastSeen chooses.
	lastSee []*vertex

	stronglySees []*vertex // by member: the witness of its parent round that it strongly sees
}

// computeFacts computes the facts of x from those of its parents.
func (o *Oracle) computeFacts(x *vertex) {
	x.facts = facts{round: consensus.NegInf, parentRound: consensus.NegInf}
	x.descends = slices.Contains(o.judges, x)
	for _, p := range x.parents {
		x.parentRound = max(x.parentRound, p.round)
		x.descends = x.descends || p.descends
		x.generation = max(x.generation, p.generation)
	}
	x.generation++
	x.round = o.round(x)
	if x.round == consensus.NegInf {
		x.generation = 0
		return
	}
	x.lastSee = o.lastSeen(x)
	x.stronglySees = o.stronglySeen(x)
	if container.Count(x.stronglySees, func(w *vertex) bool { return w != nil }) >= o.quorum {
		x.round++ // case 6 in docs/internals/consensus.md
	}
}

// round applies cases 1 to 5 of the definition of rounds in docs/internals/consensus.md, in that
// order. Otherwise it returns the parent round, which the caller may raise by one (case 6).
func (o *Oracle) round(x *vertex) int64 {
	switch {
	case slices.Contains(o.judges, x) && x.parentRound == consensus.NegInf:
		return int64(o.pending) - 1
	case x.ordered || x.BirthRound < o.ancient:
		return consensus.NegInf
	case o.judges != nil && !x.descends:
		return consensus.NegInf
	case len(x.parents) == 0 && o.judges == nil:
		return int64(o.pending)
	}
	return x.parentRound
}

// witness reports whether x is its creator's first event of a round, on its branch.
func (x *vertex) witness() bool {
	return x.round > consensus.NegInf && (x.self == nil || x.self.round != x.round)
}

// firstSelfWitness returns the witness with which the round of x begins on its self-chain. It
// returns nil if x is nil or has round −∞.
func firstSelfWitness(x *vertex) *vertex {
	if x == nil || x.round == consensus.NegInf {
		return nil
	}
	for !x.witness() {
		x = x.self
	}
	return x
}

// lastSeen computes lastSee(x, m) for every member m. Among the events of m that the parents of x
// see, it takes the one with the highest round. On a tie it takes the higher generation, but only
// if both are on the same branch.
func (o *Oracle) lastSeen(x *vertex) []*vertex {
	seen := make([]*vertex, o.members)
	for m := range seen {
		for _, p := range x.parents {
			if c, best := lastSee(p, m), seen[m]; c != nil && (best == nil || c.round > best.round ||
				c.round == best.round && c.generation > best.generation &&
					firstSelfWitness(c) == firstSelfWitness(best)) {
				seen[m] = c
			}
		}
	}
	seen[x.Creator] = x
	return seen
}

func lastSee(x *vertex, m int) *vertex {
	if x == nil || x.lastSee == nil {
		return nil
	}
	return x.lastSee[m]
}

// firstSee returns the witness of member m with which the round of lastSee(x, m) begins on that
// event's self-chain.
func firstSee(x *vertex, m int) *vertex { return firstSelfWitness(lastSee(x, m)) }

// seeThru returns the witness of member m that x sees through member k, that is, the one seen by
// the latest event of k that x sees.
func seeThru(x *vertex, m, k int) *vertex {
	if m == k && m == x.Creator {
		return firstSelfWitness(x.self)
	}
	return firstSee(lastSee(x, k), m)
}

// stronglySeen returns, for every member, the witness of the parent round that x strongly
// sees. Either a parent with the same parent round already strongly sees it, or x sees it
// through a supermajority.
func (o *Oracle) stronglySeen(x *vertex) []*vertex {
	strongly := make([]*vertex, o.members)
	if x.parentRound == consensus.NegInf {
		return strongly
	}
	for m := range strongly {
		if w := inherited(x, m); w != nil {
			strongly[m] = w
		} else if w := seeThru(x, m, m); w != nil && w.round == x.parentRound && o.throughQuorum(x, w) {
			strongly[m] = w
		}
	}
	return strongly
}

func inherited(x *vertex, m int) *vertex {
	for _, p := range x.parents {
		if p.stronglySees != nil && p.parentRound == x.parentRound && p.stronglySees[m] != nil {
			return p.stronglySees[m]
		}
	}
	return nil
}

func (o *Oracle) throughQuorum(x, w *vertex) bool {
	through := 0
	for k := range o.members {
		if seeThru(x, w.Creator, k) == w {
			through++
		}
	}
	return through >= o.quorum
}

// firstWitness returns the ancestor of x, or x itself, that opened the round of x. It follows the
// first parent that has the same round.
func firstWitness(x *vertex) *vertex {
	for x.round == x.parentRound {
		x = x.parents[slices.IndexFunc(x.parents, func(p *vertex) bool { return p.round == x.round })]
	}
	return x
}
