package reference

import "fmt"

// Check makes the oracle verify, from now on, the invariants that hold for every graph with at most
// f faulty members. Violation returns the result. docs/internals/consensus.md defines the terms of
// this file in sections Rounds, Seeing and Fame.
func (o *Oracle) Check() { o.check = true }

// Violation returns the first violation of an invariant since Check, or nil.
func (o *Oracle) Violation() error { return o.violation }

func (o *Oracle) verify() error {
	strong := map[witnessKey]*vertex{}
	for _, x := range o.graph {
		if err := o.verifyEvent(x, strong); err != nil {
			return err
		}
	}
	return o.verifyElection()
}

// witnessKey identifies the witness of one member in one round.
type witnessKey struct {
	round   int64
	creator int
}

// verifyEvent checks one event; the map strong collects the witnesses that any event strongly sees.
func (o *Oracle) verifyEvent(x *vertex, strong map[witnessKey]*vertex) error {
	if x.round < x.parentRound {
		return fmt.Errorf("a child's round is below its parent's: %s has round %d, a parent has round %d",
			x.ID(), x.round, x.parentRound)
	}
	for _, w := range x.stronglySees {
		if w == nil {
			continue
		}
		key := witnessKey{w.round, w.Creator}
		if other := strong[key]; other != nil && other != w {
			return fmt.Errorf("two branches of a fork are both strongly seen: %s and %s", w.ID(), other.ID())
		}
		strong[key] = w
	}
	return nil
}

// verifyElection checks the election of the pending round: every voter that counts votes counts
// those of a supermajority, and no two voters decide a candidate differently.
func (o *Oracle) verifyElection() error {
	for _, c := range o.graph {
		if !o.candidate(c) {
			continue
		}
		settled := Undecided
		for _, v := range o.graph {
			if v.witness() && v.round >= c.round+2 {
				if yes, no := o.tally(v, c); yes+no < o.quorum {
					return fmt.Errorf("voter %s counts only %d votes, fewer than a supermajority", v.ID(), yes+no)
				}
			}
			verdict := o.verdict(v, c)
			if verdict != Undecided && settled != Undecided && verdict != settled {
				return fmt.Errorf("candidate %s is decided to be both famous and not famous", c.ID())
			}
			settled = max(settled, verdict)
		}
		if o.late(c) && settled == Famous {
			return fmt.Errorf("candidate %s came too late to be famous, but is voted famous", c.ID())
		}
	}
	return nil
}
