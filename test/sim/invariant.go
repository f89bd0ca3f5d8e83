package sim

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Invariant is a condition that must hold in every run with at most f faulty members. A violation
// ends the run with a Failure.
type Invariant struct {
	Number int // number of the guarantee in docs/internals/testing.md
	Name   string
}

// Names of the invariants. docs/internals/testing.md says what each of them promises. Those with
// number 0 are duties of a single node, on which the others rely.
var (
	Agreement         = invariant(1, "agreement")
	RoundsInOrder     = invariant(1, "rounds in order")
	MatchesReference  = invariant(2, "engine equals reference")
	AnyArrival        = invariant(3, "any order of arrival")
	RoundsRise        = invariant(4, "rounds rise")
	FameHolds         = invariant(5, "fame never flips")
	EnoughJudges      = invariant(6, "judges")
	FullTally         = invariant(7, "full tally")
	OneBranch         = invariant(8, "one branch strongly seen")
	ParentFirst       = invariant(9, "parent before child")
	TimesIncrease     = invariant(9, "times increase")
	TimeInRange       = invariant(10, "time in range")
	OrderedOnce       = invariant(11, "ordered once")
	OrderedIsHeld     = invariant(11, "ordered is held")
	StaleNotOrdered   = invariant(11, "stale is never ordered")
	StaleIsHeld       = invariant(11, "stale is held")
	EffectOnce        = invariant(11, "effect once")
	StateFollowsLog   = invariant(11, "state follows the log")
	AncientRises      = invariant(12, "ancient only rises")
	RestoredAlike     = invariant(13, "restored goes on alike")
	AnchorsAgree      = invariant(13, "anchors agree")
	NoBranch          = invariant(14, "no branch")
	BoundedMemory     = invariant(15, "memory")
	OneTrace          = invariant(16, "one trace")
	Liveness          = invariant(17, "liveness")
	Idle              = invariant(18, "idle")
	TakenInOnce       = invariant(0, "taken in once")
	PersistBeforeSend = invariant(0, "persist before send")
	Incarnation       = invariant(0, "incarnation")
	LogHolds          = invariant(0, "log holds")
	FoundedByAll      = invariant(0, "founded by all")
	NoPanic           = invariant(0, "no panic")
)

// Invariants lists all invariants.
var Invariants []Invariant

// invariant adds an invariant to Invariants, and returns its name.
func invariant(number int, name string) string {
	Invariants = append(Invariants, Invariant{number, name})
	return name
}

// Failure is the error of a run that violated an invariant.
type Failure struct {
	Invariant string
	Detail    string
	At        time.Duration // in virtual time
	Step      int
}

// Error implements error.
func (f *Failure) Error() string {
	what := "promise"
	if i := container.Find(Invariants, func(i Invariant) bool { return i.Name == f.Invariant }); i.Number > 0 {
		what = fmt.Sprint("invariant ", i.Number)
	}
	return fmt.Sprintf("%s (%s) broken at %v, step %d: %s", what, f.Invariant, f.At, f.Step, f.Detail)
}

// observer compares the intermediate results of one node's engine with those of all correct nodes.
// It implements consensus.Observer.
type observer struct{ h *host }

// ballot is a candidate in the election of a round.
type ballot struct {
	round     uint64
	candidate event.ID
}

// witnessKey identifies a member's witness (first event) of a round. Witnesses change when a round
// is decided, so pending is in the key.
type witnessKey struct {
	pending uint64
	round   int64
	creator int
}

// StronglySeen implements consensus.Observer.
func (o observer) StronglySeen(pending uint64, round int64, w *event.Event) {
	if !o.h.correct {
		return
	}
	c := o.h.w.check
	at := witnessKey{pending, round, w.Creator}
	id := w.ID()
	switch other, known := c.strong[at]; {
	case !known:
		c.strong[at] = id
	case other != id:
		c.fail(OneBranch, "node %d strongly sees witness %v of round %d, but %v was strongly seen before",
			o.h.index, id, round, other)
	}
}

// Tally implements consensus.Observer.
func (o observer) Tally(voter *event.Event, electors int) {
	if o.h.correct && electors < quorum(o.h.w.sc.Members) {
		o.h.w.check.fail(FullTally, "at node %d, voter %v counts only %d votes", o.h.index, voter.ID(), electors)
	}
}

// Vote implements consensus.Observer. No invariant is about a single vote.
func (observer) Vote(_ uint64, _, _ *event.Event, _ bool, _ int64) {}

// Fame implements consensus.Observer.
func (o observer) Fame(pending uint64, candidate *event.Event, famous bool, distance int64) {
	if !o.h.correct {
		return
	}
	c, on := o.h.w.check, ballot{pending, candidate.ID()}
	if before, known := c.w.elections[on]; !known || int(distance) < before {
		c.w.elections[on] = int(distance)
	}
	switch before, known := c.fame[on]; {
	case !known:
		c.fame[on] = famous
	case before != famous:
		c.fail(FameHolds, "at node %d, witness %v of round %d has famous=%v, but elsewhere %v", o.h.index, on.candidate,
			pending, famous, before)
	}
}

// elections records, for each round and candidate, the distance in rounds from the candidate to the
// voter that decided it. If nodes differ, the lowest distance counts.
type elections map[ballot]int

// distances returns a histogram: element d is the number of rounds whose last candidate was decided
// by a vote d rounds later.
func (e elections) distances() map[int]int {
	last, count := map[uint64]int{}, map[int]int{}
	for on, d := range e {
		last[on.round] = max(last[on.round], d)
	}
	for _, d := range last {
		count[d]++
	}
	return count
}
