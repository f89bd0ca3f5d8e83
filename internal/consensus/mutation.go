package consensus

// Mutation selects a known bug to plant in an engine, so that tests can show that they detect it.
// It has no effect unless [MutationsBuilt] is true. Each mutation is checked in exactly one place.
type Mutation uint8

// Available mutations.
const (
	NoMutation               Mutation = iota
	TallyAtVoter                      // a voter counts the witnesses that it strongly sees itself; see findElectors
	ParentlessAlwaysRound1            // an event without parents has round 1 even after round 1 was decided
	SignatureTieBreak                 // the last tie-break is the signature, which may differ between nodes
	CoinByteTest                      // a random vote is "byte is not 0" instead of one bit, so nearly always YES
	RetainedGeneration                // the tie-break by generation counts ancestors that some nodes no longer hold
	RecomputeSparesAllJudges          // the judges' rounds are not recomputed after a round is decided
	TwoThirdsNotMore                  // a supermajority is at least 2n/3 instead of more than 2n/3
	UnanimousButOne                   // decideUnanimous decides although one member's first vote is missing or differs
	QuorumOfJudges                    // ordering stops at a round with fewer judges than a supermajority
)

// stopsBelowQuorum implements QuorumOfJudges.
func (e *Engine) stopsBelowQuorum(judges []handle) bool {
	return MutationsBuilt && e.cfg.Mutation == QuorumOfJudges && len(judges) < e.quorum
}

// skipsRecompute implements RecomputeSparesAllJudges. A restored engine always recomputes, because
// it has no earlier values.
func (e *Engine) skipsRecompute(v *vertex) bool {
	return MutationsBuilt && e.cfg.Mutation == RecomputeSparesAllJudges && v.judge && v.round == int64(e.pending)-1
}
