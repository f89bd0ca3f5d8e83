package driver

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// race is a transaction on one node, and a later one on another. One of the two nodes is busy.
type race struct {
	gap       int64
	busyFirst bool // the earlier transaction is the busy node's
	atLeast   int  // of 100 tries, how often the earlier one must come first
}

// With 40 ms between the nodes, 1 ms is too little to tell two transactions apart. Then neither the
// busy node nor the quiet one may win nearly always.
func TestTheEarlierTransactionTendsToComeFirst(t *testing.T) {
	const tries, busy = 200, 0
	races := []race{
		{ms, true, 33},
		{ms, false, 55},
		{5 * ms, true, 60},
		{5 * ms, false, 78},
		{20 * ms, true, 95},
		{20 * ms, false, 95},
	}
	c, rng := startCluster(t, 4, 40*ms, Limits{}), rand.New(rand.NewPCG(1, 1))
	position := map[string]int{}
	c.nodes[3].told = func(r Ready) {
		for _, round := range r.Ordered {
			for _, o := range round.Events {
				o.Event.EachTransaction(func(_ int, tx []byte) { position[string(tx)] = len(position) })
			}
		}
	}
	submit := func(node int, text string) {
		c.nodes[node].load.texts = append(c.nodes[node].load.texts, text)
		c.submit(node, 0)
	}
	pass := func(ns int64) {
		for end := c.now + ns; c.now < end; c.run(ms / 5) {
			submit(busy, "load")
		}
	}
	for try := range tries {
		for i, r := range races {
			earlier, later := 1+rng.IntN(3), busy
			if r.busyFirst {
				earlier, later = later, earlier
			}
			pass(rng.Int64N(4 * ms))
			submit(earlier, fmt.Sprint("earlier ", i, try))
			pass(r.gap)
			submit(later, fmt.Sprint("later ", i, try))
		}
	}
	c.run(2000 * ms)
	if want := 2*tries*len(races) + 1; len(position) != want {
		t.Fatalf("%d of %d different transactions are ordered", len(position), want)
	}
	for i, r := range races {
		won := 0
		for try := range tries {
			if position[fmt.Sprint("earlier ", i, try)] < position[fmt.Sprint("later ", i, try)] {
				won++
			}
		}
		t.Logf("%+v: %d of %d", r, won, tries)
		if 100*won < r.atLeast*tries {
			t.Errorf("%+v: the earlier transaction came first in %d of %d tries", r, won, tries)
		}
	}
}
