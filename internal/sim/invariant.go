package sim

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Invariant is a condition that must hold in every run with at most f faulty members. A violation ends the run with a
// Failure.
type Invariant struct {
	Number  int // number of the guarantee in docs/internals/testing.md
	Name    string
	Promise string
}

// Names of the invariants.
const (
	Agreement         = "agreement"
	RoundsInOrder     = "rounds in order"
	MatchesReference  = "engine equals reference"
	AnyArrival        = "any order of arrival"
	RoundsRise        = "rounds rise"
	FameHolds         = "fame never flips"
	EnoughJudges      = "judges"
	FullTally         = "full tally"
	OneBranch         = "one branch strongly seen"
	ParentFirst       = "parent before child"
	TimesIncrease     = "times increase"
	TimeInRange       = "time in range"
	OrderedOnce       = "ordered once"
	OrderedIsHeld     = "ordered is held"
	StaleNotOrdered   = "stale is never ordered"
	EffectOnce        = "effect once"
	StateFollowsLog   = "state follows the log"
	StaleIsHeld       = "stale is held"
	AncientRises      = "ancient only rises"
	RestoredAlike     = "restored goes on alike"
	AnchorsAgree      = "anchors agree"
	NoBranch          = "no branch"
	TakenInOnce       = "taken in once"
	PersistBeforeSend = "persist before send"
	Incarnation       = "incarnation"
	BoundedMemory     = "memory"
	LogHolds          = "log holds"
	OneTrace          = "one trace"
	Liveness          = "liveness"
	Idle              = "idle"
	FoundedByAll      = "founded by all"
	NoPanic           = "no panic"
)

// Invariants lists all invariants, in the terms of docs/internals/consensus.md. Those with number 0 are duties of a single node, on which
// the others rely.
var Invariants = []Invariant{
	{1, Agreement, "the events that each correct node orders, with times and judges, are a prefix of one common log"},
	{1, RoundsInOrder, "rounds are decided one after the other"},
	{2, MatchesReference, "the engine has the same results as the reference implementation"},
	{3, AnyArrival, "a graph gives the same log in whichever order its events arrive"},
	{4, RoundsRise, "an event's round is not below those of its parents"},
	{5, FameHolds, "no two nodes decide the fame of a witness differently"},
	{6, EnoughJudges, "the judges of a round come from a supermajority of members, at most one from each"},
	{7, FullTally, "a voter that counts votes counts those of a supermajority"},
	{8, OneBranch, "if a member has several witnesses in a round, at most one of them is strongly seen by any event"},
	{9, ParentFirst, "a parent comes before its child in the order"},
	{9, TimesIncrease, "consensus times strictly increase"},
	{10, TimeInRange, "an event's consensus time lies between the times at which correct nodes first had it"},
	{11, OrderedOnce, "an event is ordered at most once"},
	{11, OrderedIsHeld, "every ordered event has been inserted by a correct node"},
	{11, StaleNotOrdered, "an event that one correct node finds stale is ordered by no correct node"},
	{11, StaleIsHeld, "a node only reports events as stale that it has inserted"},
	{11, EffectOnce, "a transaction takes effect at most once for each time that a client submitted it"},
	{11, StateFollowsLog, "a node's applied state matches the common log, even after crashes"},
	{12, AncientRises, "the birth round below which events are ancient never falls"},
	{13, RestoredAlike, "a node started from a snapshot decides the same rounds as one that kept running"},
	{13, AnchorsAgree, "all correct nodes compute the same hash (anchor) for the snapshot of a round"},
	{14, NoBranch, "a correct node never forks"},
	{15, BoundedMemory, "the number of events that a node holds stays within the bounds in check.go"},
	{16, OneTrace, "two runs with the same seed take the same steps"},
	{17, Liveness, "after the faults have ended, all transactions of correct nodes are ordered within a bounded number of rounds"},
	{18, Idle, "an idle cluster creates no events; it orders a single new transaction, and then is idle again"},
	{0, TakenInOnce, "a node inserts each event at most once"},
	{0, PersistBeforeSend, "a node only sends events that it has written to disk"},
	{0, Incarnation, "the number of a node's run (incarnation) derives from the first event that it creates after a start"},
	{0, LogHolds, "a reopened log has the written events without a gap, including all that no fault can have removed"},
	{0, FoundedByAll, "in a new cluster with empty disks, no event is created before all members have started"},
	{0, NoPanic, "nothing panics"},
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
	return fmt.Sprintf("%s broken at %v, step %d: %s", Describe(f.Invariant), f.At, f.Step, f.Detail)
}

// Describe returns an invariant's number and name.
func Describe(name string) string {
	for _, i := range Invariants {
		if i.Name == name && i.Number > 0 {
			return fmt.Sprintf("invariant %d (%s)", i.Number, name)
		}
	}
	return fmt.Sprintf("promise (%s)", name)
}

// observer compares the intermediate results of one node's engine with those of all correct nodes. It implements
// consensus.Observer.
type observer struct{ h *host }

// ballot is a candidate in the election of a round.
type ballot struct {
	round     uint64
	candidate event.ID
}

// witnessKey identifies a member's witness (first event) of a round. Witnesses change when a round is decided, so pending is in the key.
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
	c, at, id := o.h.w.check, witnessKey{pending, round, w.Creator}, w.ID()
	switch other, known := c.strong[at]; {
	case !known:
		c.strong[at] = id
	case other != id:
		c.fail(OneBranch, "node %d strongly sees witness %v of round %d, but %v was strongly seen before", o.h.index, id, round, other)
	}
}

// Tally implements consensus.Observer.
func (o observer) Tally(voter *event.Event, electors int) {
	if o.h.correct && electors < quorum(o.h.w.sc.Members) {
		o.h.w.check.fail(FullTally, "at node %d, voter %v counts only %d votes", o.h.index, voter.ID(), electors)
	}
}

// Fame implements consensus.Observer.
func (o observer) Fame(pending uint64, candidate *event.Event, famous bool, distance int64) {
	if !o.h.correct {
		return
	}
	o.h.w.elections.note(pending, candidate.ID(), distance)
	c, on := o.h.w.check, ballot{pending, candidate.ID()}
	switch before, known := c.fame[on]; {
	case !known:
		c.fame[on] = famous
	case before != famous:
		c.fail(FameHolds, "at node %d, witness %v of round %d has famous=%v, but elsewhere %v", o.h.index, on.candidate,
			pending, famous, before)
	}
}

// elections records, for each round and candidate, the distance in rounds from the candidate to the voter that decided it. If nodes differ,
// the lowest distance counts.
type elections map[uint64]map[event.ID]int64

func (l elections) note(round uint64, candidate event.ID, distance int64) {
	if l[round] == nil {
		l[round] = make(map[event.ID]int64)
	}
	if before, known := l[round][candidate]; !known || distance < before {
		l[round][candidate] = distance
	}
}

// distances returns a histogram: element d is the number of rounds whose last candidate was decided by a vote d rounds later.
func (l elections) distances() []int {
	var count []int
	for _, candidates := range l {
		last := int64(0)
		for _, d := range candidates {
			last = max(last, d)
		}
		for len(count) <= int(last) {
			count = append(count, 0)
		}
		count[last]++
	}
	return count
}
