package driver

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// copies returns two connected nodes that have replayed different parts of one graph, as from
// disk copies of different times, and the events that each lacks. Two nodes are too few to
// create events.
func copies(seed uint64) (c *cluster, whole []*event.Event) {
	g := graphtest.Random(seed, func(members, coinPeriod, roundsKept int) graphtest.View {
		return consensus.New(consensus.Config{Members: members, CoinPeriod: coinPeriod, RoundsKept: roundsKept})
	})
	if !g.Sound() || g.Members < 3 {
		return nil, nil
	}
	c = newCluster(Config{
		Members: g.Members,
		Engine:  consensus.Config{CoinPeriod: g.CoinPeriod, RoundsKept: g.RoundsKept},
		Limits:  Limits{MessageEvents: longAnswerEvents, Branches: 100},
	}, 5*ms)
	rng := rand.New(rand.NewPCG(seed, 3))
	for i, n := range c.nodes {
		c.cut[i] = i > 1
		if i < 2 {
			replay(n, part(g.Events, rng))
		}
	}
	c.connect(0)
	return c, g.Events
}

// part returns some events and all their ancestors.
func part(events []*event.Event, rng *rand.Rand) (list []*event.Event) {
	of := map[event.ID]bool{}
	from := rng.IntN(len(events))
	for i, e := range slices.Backward(events) {
		if !of[e.ID()] && (i > from || rng.IntN(20) > 0) {
			continue
		}
		list = append(list, e)
		for _, p := range e.Parents {
			of[p.ID] = true
		}
	}
	slices.Reverse(list)
	return list
}

// lacks counts the events that one node has and the other could insert but does not have.
func (c *cluster) lacks(whole []*event.Event, one, other int) (count int) {
	for _, e := range whole {
		n := c.nodes[one]
		if n.window.byID[e.ID()] == nil && c.nodes[other].window.byID[e.ID()] != nil &&
			e.BirthRound >= n.window.ancient && e.BirthRound <= n.engine.Pending() {
			count++
		}
	}
	return count
}

// Two nodes end up with the same events, whatever each had and whatever the message size limit.
func TestCopiesCatchUp(t *testing.T) {
	seeds := uint64(1000)
	if testing.Short() {
		seeds = 100
	}
	for seed := range seeds {
		c, whole := copies(seed)
		if c == nil {
			continue
		}
		c.run(20e9)
		if a, b := c.lacks(whole, 0, 1), c.lacks(whole, 1, 0); a+b > 0 {
			t.Errorf("seed %d: of %d events one still lacks %d, the other %d", seed, len(whole), a, b)
		}
	}
}

// logOf returns the log of a node whose cluster of four has ordered so many transactions, one after
// the other.
func logOf(t *testing.T, transactions int) (log []*event.Event) {
	c := startClusterWith(t, Config{Members: 4}, 5*ms)
	c.nodes[0].told = func(r Ready) { log = append(log, r.Persist...) }
	for range transactions {
		c.submit(1, 1)
		c.run(30 * ms)
	}
	return log
}

// A copy of a data directory may end with events that no other node has. Peers then cannot tell
// from its tips which events of those creators it holds. It must still get what it lacks, however
// many known events come first.
func TestUnknownTipsHideNoChain(t *testing.T) {
	log := logOf(t, 100)
	for _, test := range []struct {
		unknown []int // creators of an event that only node 3 has
		bug     Mutation
	}{{[]int{3}, NoMutation}, {[]int{1, 3}, NoMutation}, {[]int{0, 1, 2, 3}, NoMutation}, {[]int{3}, OldestFirst}} {
		if test.bug != NoMutation && !consensus.MutationsBuilt {
			t.Log("the planted bug needs -tags mutations")
			continue
		}
		c := newCluster(Config{Members: 4, Limits: Limits{MessageEvents: longAnswerEvents}, Mutation: test.bug}, 5*ms)
		c.cut = []bool{false, true, true, false}
		replay(c.nodes[0], log)
		replay(c.nodes[3], log[:len(log)*3/4])
		for _, creator := range test.unknown {
			tip := c.nodes[3].window.tips[creator][0]
			replay(c.nodes[3], []*event.Event{makeEvent(t, event.Event{
				Creator: creator, Seq: tip.event.Seq + 1, BirthRound: tip.event.BirthRound, Time: tip.event.Time + 1,
				Parents: []event.Parent{tip.event.AsParent()},
			})})
		}
		c.connect(0)
		c.run(3e9)
		if lacks := c.lacks(log, 3, 0); (lacks > 0) != (test.bug == OldestFirst) {
			t.Errorf("with events of %v that nobody else has, and bug %d, it still lacks %d",
				test.unknown, test.bug, lacks)
		}
		if _, again := c.nodes[0].Handed(3); again > 0 && test.bug == NoMutation {
			t.Errorf("with events of %v that nobody else has it is handed %d bytes twice", test.unknown, again)
		}
	}
}

// A node started from an old copy, with an event that no other node has, is sent each missing event
// once, even if they are far more than its buffer for waiting events.
func TestOldCopyGetsEachMissingEventOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	log := logOf(t, 300)
	c := newCluster(Config{
		Members: 4, Limits: Limits{MessageEvents: longAnswerEvents, WaitingEvents: 2 * longAnswerEvents},
	}, 5*ms)
	c.cut = []bool{false, true, true, false}
	replay(c.nodes[0], log)
	replay(c.nodes[3], log[:len(log)/10])
	tip := c.nodes[3].window.tips[3][0]
	replay(c.nodes[3], []*event.Event{makeEvent(t, event.Event{
		Creator: 3, Seq: tip.event.Seq + 1, BirthRound: tip.event.BirthRound, Time: tip.event.Time + 1,
		Parents: []event.Parent{tip.event.AsParent()},
	})})
	c.connect(0)
	c.run(20e9)
	all, again := c.nodes[0].Handed(3)
	if lacks := c.lacks(log, 3, 0); lacks > 0 || again > all/10 {
		t.Errorf("it lacks %d of %d events, and was handed %d bytes, %d of them again", lacks, len(log), all, again)
	}
}

// A node drops the events that all peers have, and with them the tips of a peer that lags. That
// peer still gets the oldest events first. Otherwise they would overflow its buffer for waiting
// events, and be sent again and again.
func TestDroppedTipsDoNotReverseAnswers(t *testing.T) {
	log := logOf(t, 100)
	c := newCluster(Config{
		Members: 4, Limits: Limits{MessageEvents: longAnswerEvents, WaitingEvents: 2 * longAnswerEvents},
	}, 5*ms)
	c.cut = []bool{false, true, true, false}
	shared, ahead := log[:len(log)/10], c.nodes[0].window
	replay(c.nodes[0], log)
	replay(c.nodes[3], shared)
	for _, e := range shared {
		ahead.retire(ahead.byID[e.ID()])
	}
	ahead.old.list = slices.DeleteFunc(ahead.old.list, func(v *vertex) bool { return v.gone })
	c.connect(0)
	c.run(20e9)
	_, again := c.nodes[0].Handed(3)
	if lacks, dropped := c.lacks(log, 3, 0), c.nodes[3].Dropped(); lacks > 0 || dropped > 0 || again > 0 {
		t.Errorf("it lacks %d of %d events, has dropped %d, and was handed %d bytes again",
			lacks, len(log), dropped, again)
	}
}
