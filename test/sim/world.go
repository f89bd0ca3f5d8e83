// Package sim is a deterministic simulator for consensus. It runs a cluster of real drivers and
// engines on a simulated network with simulated clocks, disks and faults, in one goroutine and in
// virtual time. The same seed always gives the same run. After every step the simulator checks the
// invariants that docs/internals/consensus.md promises, and stops at the first violation.
//
// A [Scenario] describes a run. It has an embedded struct for each class of faults. Each struct is
// defined next to the scenarios that use it, in network.go, clocks.go, crashes.go,
// crashes_schedule.go or byzantine.go.
//
// Other files:
//
//   - a node: host.go, host_process.go (starts and crashes), disk.go, disk_faults.go,
//     checkpoints.go
//   - links: links.go, bottleneck.go, partitions.go
//   - Byzantine members: byzantine_*.go
//   - invariants: invariant.go lists them, check*.go check them
//   - failures: shrink.go simplifies a failing scenario
//   - fairness: race*_test.go measure how often a later bid comes first
//
// docs/internals/testing.md is the user's guide. Restores, changes of members and upgrades are
// tested with whole servers, in test/lives.
//
// # Concurrency
//
// A World must be used by one goroutine at a time. Different runs share no state.
package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math/rand/v2"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Result has the statistics of a run without a violation.
type Result struct {
	Rounds  uint64          // rounds decided by the most advanced node
	Events  int             // events created by correct nodes
	Steps   int             // messages delivered, ticks and so on
	Elapsed time.Duration   // in virtual time
	Longest time.Duration   // longest time without a decided round while clients submitted transactions
	Decided map[int]int     // Decided[d] is the number of rounds whose election ended with a vote d rounds later
	Latency []time.Duration // for each transaction and correct node: from submission until the node has ordered it
	Trace   [sha256.Size]byte
}

// startTime is the virtual time at which every run starts, in ns since 1970.
const startTime = 1_700_000_000e9

// domain is the signature domain of all events.
var domain event.Domain

// World is one simulated cluster.
type World struct {
	sc      Scenario
	net     *network
	members []member
	check   *checker

	rng *rand.Rand

	// Decides when checkpoints are committed; separate, so that they do not change a run
	// without crashes.
	checkpointRand *rand.Rand

	now       int64 // virtual time in ns since 1970
	actions   container.Heap[action]
	counter   uint64 // actions scheduled so far
	steps     int
	points    int // moments so far at which a process may die
	trace     hash.Hash
	ended     bool // clients have stopped submitting transactions, and the faults are over
	watch     Watch
	cuts      []string // the cut links that were last reported to the watcher
	solo      bool     // World.publish has submitted its single transaction to the idle cluster
	elections elections
}

// member is an entry of the address book. It is run by a correct node or by a Byzantine one
// (see Liars).
type member struct {
	hosts  []*host
	puppet *puppet
	life   int // how often its process has ended
}

// action is a function that is scheduled for a virtual time.
type action struct {
	at    int64
	order uint64 // of two actions at the same time, the one scheduled first runs first
	do    func()
}

// Before implements container.Item.
func (a action) Before(other action) bool {
	return a.at < other.at || a.at == other.at && a.order < other.order
}

// Moved implements container.Item.
func (action) Moved(int) {}

// New returns the world of a scenario, ready to run.
func New(sc Scenario) *World {
	w := &World{
		sc:             sc,
		rng:            rand.New(rand.NewPCG(sc.Seed, 1)),
		checkpointRand: rand.New(rand.NewPCG(sc.Seed, 6)),
		now:            startTime,
		trace:          sha256.New(),
		elections:      make(elections),
	}
	w.net = newNetwork(w)
	w.check = newChecker(w)
	w.members = make([]member, sc.Members)
	for i := range w.members {
		w.populate(i)
	}
	return w
}

// after schedules do to run in ns nanoseconds of virtual time.
func (w *World) after(ns int64, do func()) {
	w.counter++
	w.actions.Push(action{w.now + max(ns, 0), w.counter, do})
}

// underLoad is like after, but do does not run if the load and the faults have ended by then.
func (w *World) underLoad(ns int64, do func()) {
	w.after(ns, func() {
		if !w.ended {
			do()
		}
	})
}

// Run runs the scenario. The failure is nil unless an invariant was violated.
func (w *World) Run() (Result, *Failure) {
	w.scheduleNetworkFaults()
	w.net.distortLinks()
	w.scheduleCrashes()
	w.schedulePauses()
	w.scheduleEnd()
	for len(w.actions) > 0 && w.check.failure == nil && !w.check.done {
		a := w.actions.Remove(0)
		w.now = a.at
		w.steps++
		a.do()
		w.watchCuts()
		if w.steps > maxSteps && w.sc.Safety {
			w.check.done = true
		} else if w.steps > maxSteps {
			w.check.fail(Liveness, "the run does not end")
		}
	}
	w.crossCheck()
	if w.check.failure != nil {
		return Result{}, w.check.failure
	}
	r := Result{
		Rounds:  w.check.rounds(),
		Events:  w.check.made,
		Steps:   w.steps,
		Elapsed: time.Duration(w.now - startTime),
		Longest: w.check.longest,
		Decided: w.elections.distances(),
		Latency: w.check.latency,
	}
	w.trace.Sum(r.Trace[:0])
	return r, nil
}

// maxSteps ends a run in which nodes keep exchanging messages without progress.
const maxSteps = 3_000_000

// addToTrace adds a step to the hash by which two runs of a seed are compared.
func (w *World) addToTrace(what byte, a, b int, more []byte) {
	var buf [32]byte
	buf[0] = what
	binary.BigEndian.PutUint64(buf[1:], uint64(w.now))
	binary.BigEndian.PutUint32(buf[9:], uint32(a))
	binary.BigEndian.PutUint32(buf[13:], uint32(b))
	w.trace.Write(buf[:17])
	w.trace.Write(more)
}

// chance is true with probability p.
func (w *World) chance(p float64) bool { return p > 0 && w.rng.Float64() < p }

// between returns a random number in [lo, hi), or lo if that range is empty.
func (w *World) between(lo, hi int64) int64 {
	if hi <= lo {
		return lo
	}
	return lo + w.rng.Int64N(hi-lo)
}

// faults returns f, the number of faulty members that a cluster tolerates. quorum returns the size
// of a supermajority.
func faults(members int) int { return event.Members(members).Faulty() }
func quorum(members int) int { return event.Members(members).Quorum() }
