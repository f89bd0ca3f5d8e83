package event

// Members is how many members a cluster has: n in docs/consensus.md.
type Members int

// Faulty returns how many of them may be Byzantine: f, less than a third.
func (n Members) Faulty() int { return (int(n) - 1) / 3 }

// Quorum returns how many are a supermajority: more than two thirds. Two of them share more members than may be faulty.
func (n Members) Quorum() int { return 2*int(n)/3 + 1 }

// Certifying returns how many equal votes certify a state: those of a supermajority, or of all others where that is everybody.
// A member that has lost its disk could get nothing that needs its own vote. It is more than may be Byzantine, so one of the
// votes is a correct member's.
func (n Members) Certifying() int { return max(1, min(n.Quorum(), int(n)-1)) }
