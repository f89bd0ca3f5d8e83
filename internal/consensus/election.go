package consensus

import (
	"bytes"
	"slices"
)

// election decides which witnesses (each member's first event in a round) of the pending round, the
// first undecided one, are famous: seen early by most members. Witnesses of later rounds vote.
// docs/internals/consensus.md defines the terms in sections Seeing and Fame.
type election struct {
	round      int64
	candidates []candidate
	undecided  int
	voters     int32 // number of witnesses of later rounds so far
	highest    int64 // highest round of any witness so far

	// The votes of witnesses of the round after the pending one are called first votes.
	first       [][]int32 // by member: its voters that have cast first votes
	firstVoters int       // members with at least one first vote
}

// candidate is a witness of the pending round.
type candidate struct {
	vertex handle
	fame   fame
	yes    bitset // the voters that voted YES
}

type fame uint8

const (
	undecided fame = iota
	famous
	notFamous
)

func (el *election) reset(round uint64) {
	for m := range el.first {
		el.first[m] = el.first[m][:0]
	}
	*el = election{round: int64(round), candidates: el.candidates[:0], highest: NegInf, first: el.first}
}

// decided reports whether the round is decided: it has candidates, and the fame of all of them
// is known.
func (el *election) decided() bool { return len(el.candidates) > 0 && el.undecided == 0 }

// addCandidate adds a candidate. A candidate that is inserted after a witness two rounds above
// it cannot be famous: neither that witness nor the witnesses that it strongly sees descend
// from the candidate.
func (el *election) addCandidate(h handle) {
	i := len(el.candidates)
	el.candidates = slices.Grow(el.candidates, 1)[:i+1] // keeps the bitset of an earlier election for reuse
	c := &el.candidates[i]
	c.vertex = h
	c.fame = undecided
	c.yes = c.yes[:0]

	if el.highest >= el.round+2 {
		c.fame = notFamous
		return
	}
	el.undecided++
}

func (el *election) setFame(c *candidate, yes bool) {
	c.fame = notFamous
	if yes {
		c.fame = famous
	}
	el.undecided--
}

// addToElection adds a vertex whose round was just computed to the election, as a candidate or as a
// voter. Vertices that are not witnesses are ignored.
func (e *Engine) addToElection(h handle) {
	if !e.witness(h) {
		return
	}

	el := &e.election
	v := &e.vertices[h]
	switch {
	case v.round == el.round:
		el.addCandidate(h)
		c := &el.candidates[len(el.candidates)-1]
		if e.Alone() && c.fame == undecided {
			el.setFame(c, true)
		}
		e.observeFame(c, 0)
		e.decideUnanimous()
	case v.round > el.round:
		v.voter = el.voters
		el.voters++
		e.vote(h)
		if v.round == el.round+1 {
			el.addFirstVoter(v)
			e.decideUnanimous()
		}
	}

	el.highest = max(el.highest, v.round)
}

// addFirstVoter records a voter that has cast first votes.
func (el *election) addFirstVoter(v *vertex) {
	if len(el.first[v.creator]) == 0 {
		el.firstVoters++
	}
	el.first[v.creator] = append(el.first[v.creator], v.voter)
}

// decideUnanimous decides the candidates on which every member's first vote is the same. No later
// count can differ: most votes that a later voter counts (see findElectors) come from correct
// members, and each of these has only one first vote, which is already known.
//
// If a member that forked has voted both ways, either vote counts. Waiting for the next round's
// count instead could block the cluster: a member that does not know the fork decides the round, so
// its next events get a higher birth round. A member that knows the fork could not insert those
// events before it has decided the round too, and so would never get the votes that it waits for.
func (e *Engine) decideUnanimous() {
	el := &e.election
	needed := e.members
	if MutationsBuilt && e.cfg.Mutation == UnanimousButOne {
		needed--
	}
	if el.firstVoters < needed || e.cfg.TallyOnly {
		return
	}

	for i := range el.candidates {
		c := &el.candidates[i]
		for _, vote := range []bool{true, false} {
			if c.fame == undecided && el.countFirstVotes(c, vote) >= needed {
				el.setFame(c, vote)
				e.observeFame(c, 1)
			}
		}
	}
}

// countFirstVotes counts the members that have cast this first vote on the candidate.
func (el *election) countFirstVotes(c *candidate, vote bool) (n int) {
	for _, voters := range el.first {
		if slices.ContainsFunc(voters, func(v int32) bool { return c.yes.has(v) == vote }) {
			n++
		}
	}
	return n
}

// vote records a voter's votes on all undecided candidates. A candidate that is inserted after a
// voter is not among the voter's ancestors, so the missing vote correctly counts as NO.
func (e *Engine) vote(h handle) {
	el := &e.election
	v := &e.vertices[h]
	distance := v.round - el.round
	if distance > 1 {
		e.findElectors(h)
		e.observeTally(h)
	}

	for i := range el.candidates {
		c := &el.candidates[i]
		switch {
		case c.fame != undecided:
			continue
		case distance == 1:
			c.yes.set(v.voter, e.firstVote(h, c.vertex))
		default:
			e.voteByTally(v, c, distance)
		}
		e.observeVote(v, c, distance)
	}
}

// voteByTally casts v's vote like the majority of its electors (see findElectors). If a
// supermajority agrees, the candidate is decided. In a coin round (see Config.CoinPeriod) nothing
// is decided, and without a supermajority the vote is the random bit in v's event.
func (e *Engine) voteByTally(v *vertex, c *candidate, distance int64) {
	yes := 0
	for _, voter := range e.scratch.voters {
		if c.yes.has(voter) {
			yes++
		}
	}
	no := len(e.scratch.voters) - yes

	hasQuorum := max(yes, no) >= e.quorum
	coinRound := distance%int64(e.cfg.CoinPeriod) == 0
	vote := yes >= no
	if coinRound && !hasQuorum {
		vote = e.coin(v)
	}
	c.yes.set(v.voter, vote)

	if hasQuorum && !coinRound {
		e.election.setFame(c, vote)
		e.observeFame(c, distance)
	}
}

func (e *Engine) coin(v *vertex) bool {
	if MutationsBuilt && e.cfg.Mutation == CoinByteTest {
		return v.event.Coin != 0
	}
	return v.event.Coin&1 == 1
}

// findElectors fills scratch.voters with the electors, whose votes the voter counts. They are the
// witnesses of the previous round that the voter's firstWitness strongly sees. An event is its own
// firstWitness if its round is higher than those of all its parents. Otherwise it has the
// firstWitness of its first parent in the same round.
//
// With forks the voter itself may strongly see other witnesses; if it counted those, two voters
// could decide one candidate differently.
func (e *Engine) findElectors(h handle) {
	opener := e.vertices[h].firstWitness
	if MutationsBuilt && e.cfg.Mutation == TallyAtVoter {
		opener = h
	}

	voters := e.scratch.voters[:0]
	for _, w := range e.row(opener, stronglySee) {
		if w != 0 {
			voters = append(voters, e.vertices[w].voter)
		}
	}
	e.scratch.voters = voters
}

// firstVote returns the vote of h, a witness of the round after the candidate's: YES if h sees the
// candidate. But if the firstWitness of h (see findElectors) strongly sees a witness of the
// candidate's creator, the vote is YES only if that witness is the candidate, whichever branch h
// sees. Otherwise a single member that forks could more easily leave a round with few judges.
func (e *Engine) firstVote(h, candidate handle) bool {
	opener := e.vertices[h].firstWitness
	m := e.vertices[candidate].creator
	if w := e.row(opener, stronglySee)[m]; w != 0 {
		return w == candidate
	}
	return e.sees(h, candidate)
}

// sees reports whether the vertex h sees the candidate. It does not if it sees no witness of that
// creator and round, or another one.
func (e *Engine) sees(h, candidate handle) bool {
	c := &e.vertices[candidate]
	w := e.row(h, firstSee)[c.creator]

	// What h sees of that creator may be in a later round, so go down its chain, a round at a time.
	for e.vertices[w].round > c.round {
		w = e.vertices[e.vertices[w].self].firstSelfWitness
	}
	return w == candidate
}

// electJudges returns the judges of the decided round, sorted by creator. They are the round's
// famous witnesses; of a creator that forked and has several, only the one with the lowest ID is
// a judge.
func (e *Engine) electJudges() []handle {
	var judges []handle
	for i := range e.election.candidates {
		if c := &e.election.candidates[i]; c.fame == famous {
			judges = append(judges, c.vertex)
		}
	}

	slices.SortFunc(judges, func(a, b handle) int {
		x, y := &e.vertices[a], &e.vertices[b]
		if x.creator != y.creator {
			return x.creator - y.creator
		}
		i, j := x.event.ID(), y.event.ID()
		return bytes.Compare(i[:], j[:])
	})
	return slices.CompactFunc(judges, func(a, b handle) bool {
		return e.vertices[a].creator == e.vertices[b].creator
	})
}

// bitset is a set of small numbers. The zero value is empty.
type bitset []uint64

func (b bitset) has(i int32) bool {
	word := int(i >> 6)
	return word < len(b) && b[word]>>(i&63)&1 == 1
}

// set adds i if in is true. It must be called at most once for each i, in ascending order.
func (b *bitset) set(i int32, in bool) {
	if !in {
		return
	}
	for len(*b) <= int(i>>6) {
		*b = append(*b, 0)
	}
	(*b)[i>>6] |= 1 << (i & 63)
}
