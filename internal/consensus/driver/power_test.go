package driver

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// outage is a cluster that has lost power as a whole. All nodes but one lost different amounts of
// the end of their logs, and they start at different times. The early ones may reuse sequence
// numbers of events that a late one still has, so that more than f members fork.
type outage struct {
	*cluster
	rng    *rand.Rand
	judges []map[uint64][]event.ID // by node and round: what it has decided
}

// newOutage draws one.
func newOutage(members int, seed uint64) *outage {
	o := &outage{rng: rand.New(rand.NewPCG(seed, 9)), judges: make([]map[uint64][]event.ID, members)}
	logs := o.logs()
	o.begin()
	most := []int{40, 120, 500}[o.rng.IntN(3)]
	whole := o.rng.IntN(members)
	for i, n := range o.nodes {
		o.watch(i)
		log := logs[i]
		if i != whole {
			log = log[:len(log)-o.rng.IntN(most)]
		}
		replay(n, log)
	}
	return o
}

// watch notes what a node decides that has not started yet.
func (o *outage) watch(i int) {
	o.cut[i] = true
	o.judges[i] = make(map[uint64][]event.ID)
	o.nodes[i].told = func(r Ready) {
		for _, round := range r.Ordered {
			o.judges[i][round.Number] = round.Judges
		}
	}
}

// begin makes new nodes.
func (o *outage) begin() {
	o.cluster = newCluster(Config{Members: len(o.judges), Unsure: true}, 5*ms)
	o.jitter = o.rng
}

// logs returns what the nodes have written when the power goes.
func (o *outage) logs() [][]*event.Event {
	o.begin()
	logs := make([][]*event.Event, len(o.nodes))
	for i, n := range o.nodes {
		n.told = func(r Ready) { logs[i] = append(logs[i], r.Persist...) }
		o.cut[i] = true
	}
	for i := range o.nodes {
		o.connect(i)
	}
	o.work(1e9)
	return logs
}

// work lets so many ns pass in which each node that has started always has something to order.
func (o *outage) work(ns int64) {
	for end := o.now + ns; o.now < end; {
		for i, n := range o.nodes {
			if !o.cut[i] && n.load.waiting == 0 {
				o.submit(i, 1)
			}
		}
		o.run(5 * ms)
	}
}

// pending returns the rounds that the nodes elect.
func (o *outage) pending() (rounds []uint64) {
	for _, n := range o.nodes {
		rounds = append(rounds, n.engine.Pending())
	}
	return rounds
}

// restart starts all nodes and lets them work, until all have decided ten rounds more than any had,
// for 15 s at most. It returns which nodes have.
func (o *outage) restart() (going []int) {
	apart := []int64{1, 20, 1000, 5000, 20000}[o.rng.IntN(5)] * ms
	for _, i := range o.rng.Perm(len(o.nodes)) {
		o.connect(i)
		o.work(o.rng.Int64N(apart))
	}
	goal := slices.Max(o.pending()) + 10
	for end := o.now + 15e9; o.now < end && slices.Min(o.pending()) < goal; {
		o.work(50 * ms)
	}
	for i, round := range o.pending() {
		if round >= goal {
			going = append(going, i)
		}
	}
	return going
}

// agree reports whether these nodes agree on every round that several of them have decided.
func (o *outage) agree(nodes []int) bool {
	known := make(map[uint64][]event.ID)
	for _, i := range nodes {
		for round, judges := range o.judges[i] {
			if other, ok := known[round]; ok && !slices.Equal(judges, other) {
				return false
			}
			known[round] = judges
		}
	}
	return true
}

// enoughAgree reports whether these nodes agree, except for as many as may be left out.
func (o *outage) enoughAgree(nodes []int, out int) bool {
	return o.agree(nodes) || out > 0 && slices.ContainsFunc(nodes, func(one int) bool {
		return o.enoughAgree(slices.DeleteFunc(slices.Clone(nodes), func(i int) bool { return i == one }), out-1)
	})
}

// TestAllLoseTheEndsOfTheirLogs shows that at least n−f nodes continue and agree. Another node may
// have kept a round that they decided differently; the next checkpoint vote reveals that, and the
// daemon sets its state aside. The seeds for four nodes are those in which one node starts too late
// to be waited for and reveals forks by more than f members. With FOXMQ_LONG the test runs the
// first 3,000 seeds of four nodes, and 100 of seven.
func TestAllLoseTheEndsOfTheirLogs(t *testing.T) {
	seeds := map[int][]uint64{4: {20, 41, 196, 218, 440, 530, 806, 827}, 7: {1, 2}}
	if os.Getenv("FOXMQ_LONG") != "" {
		seeds = map[int][]uint64{4: first(3000), 7: first(100)}
	}
	for _, members := range []int{4, 7} {
		for _, seed := range seeds[members] {
			t.Run(fmt.Sprintf("%d of %d", seed, members), func(t *testing.T) {
				if testing.Short() && (members > 4 || seed > 41) {
					t.Skip("left to make test-system")
				}
				t.Parallel()
				o := newOutage(members, seed)
				going := o.restart()
				need := members - event.Members(members).Faulty()
				if len(going) < need {
					t.Fatalf("only %d go on; they elect %d", going, o.pending())
				}
				if !o.enoughAgree(going, len(going)-need) {
					t.Errorf("no %d of %d have decided alike", need, going)
				}
			})
		}
	}
}

// first returns so many seeds.
func first(count uint64) (seeds []uint64) {
	for seed := range count {
		seeds = append(seeds, seed)
	}
	return seeds
}
