package reference

import (
	"bytes"
	"cmp"
	"slices"
)

// Fame is the result of the election for a witness of the pending round. The sections Seeing and
// Fame of docs/internals/consensus.md define this file's terms.
type Fame int

// Results of an election.
const (
	Undecided Fame = iota
	Famous
	NotFamous
)

// ballot is one witness's vote on another.
type ballot struct{ voter, candidate *vertex }

// candidate reports whether x is a witness of the pending round, which is the only round whose fame
// is being decided.
func (o *Oracle) candidate(x *vertex) bool { return x.witness() && x.round == int64(o.pending) }

// elect returns the famous witnesses of the pending round and whether it is decided: it has
// candidates, and the fame of all of them is known.
func (o *Oracle) elect() (famous []*vertex, decided bool) {
	for _, x := range o.graph {
		if !o.candidate(x) {
			continue
		}
		decided = true
		switch o.fame(x) {
		case Famous:
			famous = append(famous, x)
		case Undecided:
			return nil, false
		}
	}
	return famous, decided
}

// fame returns the fame of a candidate. The first voter that decides it determines the result.
func (o *Oracle) fame(c *vertex) Fame {
	if o.late(c) {
		return NotFamous
	}
	for _, v := range o.graph {
		if verdict := o.verdict(v, c); verdict != Undecided {
			return verdict
		}
	}
	return Undecided
}

// late reports whether a candidate was inserted after a witness two rounds above it.
func (o *Oracle) late(c *vertex) bool {
	return slices.ContainsFunc(o.graph[:c.index], func(x *vertex) bool { return x.witness() && x.round >= c.round+2 })
}

// verdict returns the fame of c that the vote of v decides. If v is one round above c, the result
// depends on all votes of that round up to v's. If v is higher, it depends only on the votes that v
// counts, and nothing is decided in coin rounds (see flips).
func (o *Oracle) verdict(v, c *vertex) Fame {
	d := v.round - c.round
	switch {
	case !v.witness() || d < 1:
		return Undecided
	case d == 1:
		return o.unanimous(v, c)
	case d%int64(o.coinPeriod) == 0:
		return Undecided
	}
	yes, no := o.tally(v, c)
	switch {
	case yes >= o.quorum:
		return Famous
	case no >= o.quorum:
		return NotFamous
	}
	return Undecided
}

// unanimous decides the fame of c from the votes of the round after c's, up to and including the
// voter last. If every member has voted YES at least once, c is famous; if every member has voted
// NO at least once, it is not.
func (o *Oracle) unanimous(last, c *vertex) Fame {
	yes, no := map[int]bool{}, map[int]bool{}
	for _, v := range o.graph[:slices.Index(o.graph, last)+1] {
		switch {
		case !v.witness() || v.round != c.round+1:
		case o.vote(v, c):
			yes[v.Creator] = true
		default:
			no[v.Creator] = true
		}
	}
	switch o.members {
	case len(yes):
		return Famous
	case len(no):
		return NotFamous
	}
	return Undecided
}

// tally counts the votes of the witnesses, one round below v, that firstWitness(v) strongly sees,
// that is, sees through events of a supermajority. firstWitness(v) is v or the ancestor with which
// v's round began. With forks, v itself may strongly see other witnesses.
func (o *Oracle) tally(v, c *vertex) (yes, no int) {
	for _, w := range firstWitness(v).stronglySees {
		switch {
		case w == nil:
		case o.vote(w, c):
			yes++
		default:
			no++
		}
	}
	return yes, no
}

// vote is the vote of v, a witness of a round above c's.
func (o *Oracle) vote(v, c *vertex) bool {
	vote, known := o.votes[ballot{v, c}]
	if !known {
		vote = o.castVote(v, c)
		o.votes[ballot{v, c}] = vote
	}
	return vote
}

func (o *Oracle) castVote(v, c *vertex) bool {
	d := v.round - c.round
	if d == 1 {
		return firstVote(v, c)
	}
	if o.flips(v, c) {
		return v.Coin&1 == 1
	}
	yes, no := o.tally(v, c)
	return yes >= no
}

// flips reports whether v's vote is the random bit in its event (its coin). That is so in every
// coinPeriod-th round of voting, unless a supermajority of the votes that v counts agree.
func (o *Oracle) flips(v, c *vertex) bool {
	if (v.round-c.round)%int64(o.coinPeriod) != 0 {
		return false
	}
	yes, no := o.tally(v, c)
	return max(yes, no) < o.quorum
}

// firstVote returns YES if firstWitness(v) strongly sees c, and NO if it strongly sees another
// witness of c's creator. Otherwise it returns whether v sees c.
func firstVote(v, c *vertex) bool {
	if w := firstWitness(v).stronglySees[c.Creator]; w != nil {
		return w == c
	}
	return sees(v, c)
}

// sees reports whether the witness c is an ancestor of v. If c's creator has forked, c must be on
// the one branch that v follows. The search goes back along that branch to c's round.
func sees(v, c *vertex) bool {
	w := firstSee(v, c.Creator)
	for w != nil && w.round > c.round {
		w = firstSelfWitness(w.self)
	}
	return w == c
}

// onePerCreator returns the judges, sorted by creator: the famous witnesses, and if a creator has
// several, the one with the lowest ID.
func onePerCreator(famous []*vertex) []*vertex {
	slices.SortFunc(famous, func(a, b *vertex) int {
		x, y := a.ID(), b.ID()
		return cmp.Or(a.Creator-b.Creator, bytes.Compare(x[:], y[:]))
	})
	return slices.CompactFunc(famous, func(a, b *vertex) bool { return a.Creator == b.Creator })
}
