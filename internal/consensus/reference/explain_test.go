package reference

import "github.com/foxmq/foxmq/internal/consensus/event"

// Explanation describes step by step how a round was decided. docs/internals/consensus.md defines
// the terms in sections Seeing, Fame and Order.
type Explanation struct {
	Round      uint64
	Candidates []Candidate // in the order of arrival, like Voters
	Voters     []Voter
	Received   []Received // in their final order
}

// Candidate is a witness (a member's first event) of the round. The election decides whether it
// is famous.
type Candidate struct {
	ID   event.ID
	Fame Fame
	Late bool // inserted too late, and so not famous without any vote
}

// Voter is a witness of a later round.
type Voter struct {
	ID       event.ID
	Distance int64      // its round minus that of the candidates
	Opener   event.ID   // the event that opened the voter's round; it determines whose votes are counted
	Saw      []event.ID // the witnesses of the round before its own that the opener strongly saw, by creator
	Votes    []Vote     // one for each candidate
}

// Vote is a voter's vote on a candidate.
type Vote struct {
	Yes, No int  // the votes of the witnesses in Voter.Saw; 0 if Voter.Distance is 1
	Vote    bool // the voter's own vote
	Coin    bool // the vote is the random bit in the voter's event
	Verdict Fame // the fame that this vote decides, or Undecided
}

// Received is an event that the round orders, with its sort keys.
type Received struct {
	ID         event.ID
	Times      []int64  // when the judges' creators first had it, ns, ascending
	Generation int      // depth among the events that this round orders
	Whitened   event.ID // the ID XOR the judges' IDs; the last sort key
}

// Watch makes the oracle call f with the explanation of each round that it decides.
func (o *Oracle) Watch(f func(Explanation)) {
	o.watch = func(judges []*vertex) { f(o.explain(judges)) }
}

// explain describes the finished election and the events that it orders.
func (o *Oracle) explain(judges []*vertex) Explanation {
	m := Explanation{Round: o.pending}
	var candidates []*vertex
	for _, c := range o.graph {
		if o.candidate(c) {
			candidates = append(candidates, c)
			m.Candidates = append(m.Candidates, Candidate{ID: c.ID(), Fame: o.fame(c), Late: o.late(c)})
		}
	}
	for _, v := range o.graph {
		if v.witness() && v.round > int64(o.pending) {
			m.Voters = append(m.Voters, o.voter(v, candidates))
		}
	}
	set := o.receive(judges)
	order(set, judges)
	for _, x := range set {
		m.Received = append(m.Received, Received{x.ID(), x.times, x.generation, xor(x.ID(), whitener(judges))})
	}
	return m
}

func (o *Oracle) voter(v *vertex, candidates []*vertex) Voter {
	opener := firstWitness(v)
	voter := Voter{ID: v.ID(), Distance: v.round - int64(o.pending), Opener: opener.ID()}
	for _, w := range opener.stronglySees {
		if w != nil {
			voter.Saw = append(voter.Saw, w.ID())
		}
	}
	for _, c := range candidates {
		vote := Vote{Vote: o.vote(v, c), Verdict: o.verdict(v, c)}
		if voter.Distance > 1 {
			vote.Yes, vote.No = o.tally(v, c)
			vote.Coin = o.flips(v, c)
		}
		voter.Votes = append(voter.Votes, vote)
	}
	return voter
}
