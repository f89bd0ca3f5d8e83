package driver

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Whether a node knows that it has lost events depends on what n−f members report and send of its
// own chain.
func TestMemory(t *testing.T) {
	first := makeEvent(t, event.Event{Seq: 1, BirthRound: 1, Time: 1e9})
	kept := makeEvent(t, event.Event{Seq: 2, BirthRound: 1, Time: 2e9, Parents: []event.Parent{first.AsParent()}})
	next := func(time int64) *event.Event {
		return makeEvent(t, event.Event{Seq: 3, BirthRound: 1, Time: time, Parents: []event.Parent{kept.AsParent()}})
	}
	fork := makeEvent(t, event.Event{Seq: 1, BirthRound: 1, Time: 7})
	soon, later := next(2e9+unsynced), next(2e9+unsynced+1)
	tips := func(e *event.Event) []event.Tip { return []event.Tip{{Seq: e.Seq, ID: e.ID()}} }
	for name, c := range map[string]struct {
		cfg    Config
		told   []event.Tip // by one peer
		handed *event.Event
		others int // peers that report no own event
		want   Memory
	}{
		"too few":                  {others: 1},
		"enough":                   {others: 2, want: Whole},
		"known":                    {told: tips(kept), others: 1, want: Whole},
		"an earlier one":           {told: tips(first), others: 1, want: Whole},
		"unknown":                  {told: tips(later), others: 2},
		"handed out":               {handed: later, want: Forgotten},
		"handed out soon":          {handed: soon, want: Forgotten},
		"an earlier one of a fork": {handed: fork, others: 2, want: Whole},
		"lost with the power":      {cfg: Config{Unsure: true}, told: tips(soon), handed: soon, others: 2, want: Whole},
		"lost before": {
			cfg: Config{Unsure: true}, told: tips(later), handed: later, others: 2, want: Forgotten,
		},
		"known from the start": {cfg: Config{Forgotten: true}, others: 3, want: Forgotten},
	} {
		n := &node{}
		c.cfg.Members, c.cfg.Source = 4, &n.load
		n.Driver = New(c.cfg)
		replay(n, []*event.Event{first, kept})
		n.Hold(true)
		now := int64(2e12)
		if c.told != nil {
			n.answerBoot(now, c.told, 3)
		}
		if c.handed != nil {
			n.Receive(3, &event.Message{Events: []*event.Event{c.handed}}, now)
		}
		for p := range c.others {
			n.answerBoot(now, nil, p+1)
		}
		if got := n.Status().Memory; got != c.want {
			t.Errorf("%s: %d, not %d", name, got, c.want)
		}
		if n.Hold(false); c.others >= 2 {
			n.Tick(now + bootGrace)
			if s := n.Status(); s.State != Active || s.Memory != Whole {
				t.Errorf("%s: then its state is %d, and its memory %d", name, s.State, s.Memory)
			}
		}
	}
}

// The only peer that has a node's lost events may answer after the node has started. The node still
// notices the loss if it has not created an event yet.
func TestMemoryBeforeTheFirstEvent(t *testing.T) {
	first := makeEvent(t, event.Event{Seq: 1, BirthRound: 1, Time: 1e9})
	later := makeEvent(t, event.Event{Seq: 2, BirthRound: 1, Time: 2e9, Parents: []event.Parent{first.AsParent()}})
	n := &node{}
	n.Driver = New(Config{Members: 4, Source: &n.load})
	replay(n, []*event.Event{first})
	n.answerBoot(2e12, nil, 1)
	n.answerBoot(2e12, nil, 2)
	if !n.Started() {
		t.Fatal("it does not start")
	}
	n.Hold(true)
	n.Receive(3, &event.Message{Events: []*event.Event{later}}, 2e12)
	if s := n.Status(); s.Memory != Forgotten {
		t.Errorf("its memory is %d", s.Memory)
	}
	n.Hold(false)
	if n.Tick(2e12 + 1); !n.Started() || n.lastOwn().event != later || n.creator.seq != later.Seq {
		t.Errorf("it does not go on from what it had forgotten: %+v", n.Status())
	}
}

// A node that is held makes no event, neither its first one nor further ones, and takes part in
// all else.
func TestHold(t *testing.T) {
	c := newCluster(Config{Members: 4}, 5*ms)
	n := c.nodes[0]
	n.Hold(true)
	for i := range c.nodes {
		c.connect(i)
	}
	for range 20 {
		c.submit(1, 1)
		c.submit(0, 1)
		c.run(50 * ms)
	}
	if s := n.Status(); s.State != Observing || !n.held || !s.Ready || s.Own > 0 || c.ordered[0] < 15 {
		t.Fatalf("held from the start it has ordered %d transactions: %+v", c.ordered[0], s)
	}
	n.Hold(false)
	c.due[0] = n.NextTick()
	c.run(1e9)
	if s := n.Status(); s.State != Active || s.Own == 0 || c.ordered[0] != 40 {
		t.Fatalf("it has ordered %d transactions: %+v", c.ordered[0], s)
	}
	n.Hold(true)
	own := n.Status().Own
	c.submit(0, 1)
	c.submit(1, 1)
	c.run(1e9)
	if s := n.Status(); s.State != Waiting || s.Own != own || c.ordered[0] != 41 {
		t.Fatalf("held it has ordered %d transactions: %+v", c.ordered[0], s)
	}
	n.Hold(false)
	c.due[0] = n.NextTick()
	c.run(1e9)
	c.expectOrdered(t, 42)
}

// history returns the events that a node inserted while it worked with two or three others.
func history(t *testing.T, others int) (log []*event.Event) {
	c := startClusterWith(t, Config{Members: 4}, 5*ms)
	c.cut[3] = others < 3
	c.nodes[0].told = func(r Ready) { log = append(log, r.Persist...) }
	for i := range 300 {
		c.submit(i%4, 1)
		c.run(20 * ms)
	}
	return log
}

// Nodes that are started from copies of different times and held hand each other all that any of
// them has. They come to the same round, and those that have forgotten own events know it.
func TestHeldNodesReachTheSameRound(t *testing.T) {
	for seed := range uint64(12) {
		o := &outage{rng: rand.New(rand.NewPCG(seed, 5)), judges: make([]map[uint64][]event.ID, 4)}
		logs := o.logs()
		o.begin()
		last := make([]uint64, len(logs)) // by creator: the highest sequence number that anybody has
		for i, n := range o.nodes {
			n.cfg.Unsure = false
			n.Hold(true)
			o.cut[i] = true
			replay(n, logs[i][:o.rng.IntN(len(logs[i]))])
			for creator, tips := range n.window.tips {
				if len(tips) > 0 {
					last[creator] = max(last[creator], tips[0].event.Seq)
				}
			}
		}
		want := []Memory{Whole, Whole, Whole, Whole}
		for i, n := range o.nodes {
			if tips := n.window.tips[i]; last[i] > 0 && (len(tips) == 0 || tips[0].event.Seq < last[i]) {
				want[i] = Forgotten
			}
		}
		for _, i := range o.rng.Perm(len(logs)) {
			o.connect(i)
			o.run(o.rng.Int64N(2e9))
		}
		o.run(3e9)
		for i, n := range o.nodes {
			if s := n.Status(); s.Memory != want[i] || s.State != Observing {
				t.Errorf("seed %d: memory of node %d: %d, not %d; its state is %d", seed, i, s.Memory, want[i], s.State)
			}
			if !slices.Equal(n.window.allTips(), o.nodes[0].window.allTips()) ||
				n.engine.Pending() != o.nodes[0].engine.Pending() {
				t.Errorf("seed %d: node %d and node 0 do not come to the same; rounds %d", seed, i, o.pending())
			}
		}
	}
}

// A node that lacks events that its peers no longer have soon reports Lost. That holds even if
// no member creates events and one keeps restarting, and whether or not the missing events are
// its own.
func TestHeldNodeIsLost(t *testing.T) {
	for _, others := range []int{2, 3} {
		testHeldNodeIsLost(t, history(t, others))
	}
}

func testHeldNodeIsLost(t *testing.T, log []*event.Event) {
	c := newCluster(Config{Members: 4, Limits: Limits{KeptEvents: 10}}, 5*ms)
	for i, n := range c.nodes {
		n.Hold(true)
		c.cut[i] = true
		if i < 3 {
			replay(n, log)
		} else {
			replay(n, log[:len(log)/3])
		}
	}
	for i := range c.nodes {
		c.connect(i)
	}
	for range 4 {
		c.run((bootTimeout + 1e9) / 4)
		c.nodes[3].Disconnected(0)
		c.nodes[3].Connected(0, c.now)
	}
	for i, n := range c.nodes {
		if s := n.Status(); (s.State == Lost) != (i == 3) {
			t.Errorf("the state of node %d is %d in round %d", i, s.State, s.Pending)
		}
	}
}
