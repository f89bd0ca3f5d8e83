// Package consensus implements the hashgraph algorithm: it computes a total order of events
// that is the same on every correct member of a cluster. docs/internals/consensus.md describes
// the algorithm.
//
// An [Engine] is a deterministic state machine: it does no I/O, starts no goroutines, reads no
// clock, uses no randomness, and its results do not depend on map order. The caller inserts events
// whose size, format and signature it has verified, parents before children, and gets the rounds
// that each event decided.
//
// # Concurrency
//
// An Engine must be used by one goroutine at a time. Events are immutable and shared. The caller
// owns the results.
package consensus

import (
	"errors"
	"math"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Defaults of a Config.
const (
	DefaultCoinPeriod = 5
	DefaultRoundsKept = 26
)

// leastCoinPeriod is the minimum of Config.CoinPeriod.
const leastCoinPeriod = 3

// NegInf is the round −∞, given to events that take no part in elections
// (docs/internals/consensus.md, section Rounds).
const NegInf int64 = math.MinInt64

// MaxTime is where chained times (see [Ordered]) stop, so that no flood of transactions makes them
// overflow. It is in the year 2116.
const MaxTime = 1 << 62

// ErrJudges is returned by [Engine.Err] if a round has no judge. The engine then stops ordering.
// That takes more than f faulty members: see docs/internals/consensus.md, section Judges.
var ErrJudges = errors.New("a round has no judge: a third of the members or more are faulty or have lost events")

// Config configures an engine. It must be the same on all members. Members is required; other
// fields that are zero have their defaults.
type Config struct {
	Members int // nodes in the address book, 1 to event.MaxMembers
	// CoinPeriod makes every CoinPeriod-th round of voting a coin round: it decides no election,
	// and a voter that finds no supermajority votes at random. Default 5. The minimum is 3, because
	// the shortcuts in election.go (addCandidate, decideUnanimous) rely on the second round of
	// voting following the majority.
	CoinPeriod int
	// TallyOnly disables the shortcut that ends an election when all members agree in its first
	// round of voting. The results are the same, but come later. Tests use it to compare the two.
	// All members must use the same setting: docs/internals/decisions/0004.
	TallyOnly bool
	// Alone makes a cluster of one member decide a round with the round's first event, since
	// no other member could vote against that event. The results are the same, but come one
	// event sooner.
	Alone bool
	// An event is ancient (too old to be ordered) if its birth round is below those of all judges
	// of the last RoundsKept rounds; default 26.
	RoundsKept int
	// SnapshotEvery adds a snapshot to every round whose number is a multiple of it; 0
	// disables snapshots.
	SnapshotEvery uint64
	Mutation      Mutation // a bug to plant; only for tests
	Observer      Observer // nil outside of tests
}

// Round is a decided round. It orders the common ancestors of its judges. These are the witnesses
// (each member's first event in the round) that the election found famous, that is, seen early by
// most members.
type Round struct {
	Number  uint64
	Judges  []event.ID     // sorted by creator
	Events  []Ordered      // in their final order
	Stale   []*event.Event // unordered events that became ancient (too old) with this round, in insertion order
	Ancient uint64         // from now on, events are ancient if their event.Event.BirthRound is below this
	// Snapshot is the engine's state after this round and before the next. It is nil unless
	// Config.SnapshotEvery selects the round.
	Snapshot *Snapshot
}

// Ordered is an event with its consensus time.
type Ordered struct {
	Event *event.Event
	// Time is the chained time of the first transaction, in ns since 1970; transaction i has
	// Time + i·1000. A flood of transactions pushes it ahead of all clocks, up to MaxTime.
	Time int64
	// Median is the event's time before chaining. It is never ahead of all correct members' clocks,
	// but may be below the Median of an event of an earlier round.
	Median int64
}

// Preview describes an event that has not been created yet. docs/internals/consensus.md, section
// Seeing, defines "see" and "strongly see".
type Preview struct {
	Round    int64 // the event's round, or NegInf if it would have none
	Advances bool  // its round is above that of its self-parent, or it has no self-parent

	// Echoes counts the members, the creator included, whose witness (first event) of that round
	// the event would see.
	Echoes int
	// Near is like Echoes, but a witness of the previous round counts too.
	Near int
	// Electors counts the members whose witness of the previous round the event would strongly see.
	// It is 0 unless Advances is true.
	Electors int
}
