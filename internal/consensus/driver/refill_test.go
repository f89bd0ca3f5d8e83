package driver

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// startMarkedCluster starts a cluster in which node 0 has this coin, and no other sets the mark.
// Node 0 knows nothing of refills, like a liar or an older program.
func startMarkedCluster(t *testing.T, refills bool, coin func(*node) byte) *cluster {
	c := startCluster(t, 4, 10*ms, Limits{})
	c.nodes[0].cfg.Coin = func() byte { return coin(c.nodes[0]) }
	for _, n := range c.nodes[1:] {
		n.cfg.Refills = func() bool { return refills }
		n.cfg.Count = func() int { return n.load.waiting }
	}
	return c
}

// roundTime returns the mean ns of a round while node 1 has a message every three delays.
func roundTime(c *cluster) int64 {
	began, first := c.now, c.nodes[1].engine.Pending()
	for range 30 {
		c.submit(1, 1)
		c.run(3 * c.delay)
	}
	return (c.now - began) / int64(c.nodes[1].engine.Pending()-first)
}

func TestFalseMarksCostLittle(t *testing.T) {
	honest := func(*node) byte { return 0 }
	lying := func(n *node) byte {
		if awaitsAfter(n.engine.Pending()) {
			return refillMark
		}
		return 0
	}
	usual := roundTime(startMarkedCluster(t, true, honest))

	if got := roundTime(startMarkedCluster(t, false, lying)); got != usual {
		t.Errorf("where marks do not count, they make a round take %d ns instead of %d", got, usual)
	}

	// Half a delay, in every second round.
	c := startMarkedCluster(t, true, lying)
	if got := roundTime(c); got <= usual || got > usual+c.delay*3/10 {
		t.Errorf("false marks make a round take %d ns instead of %d", got, usual)
	}
}

func TestTheMarkLeavesTheVote(t *testing.T) {
	for _, c := range []struct {
		members    int
		refill     refill
		coin, want byte
	}{
		{4, refill{}, 0b111, 0b01},
		{4, refill{}, 0b10, 0b00},
		{4, refill{missing: 1, arrived: true, score: leastScore}, 0b01, 0b11},
		{4, refill{missing: 1, arrived: true, score: leastScore}, 0b00, 0b10},
		{1, refill{missing: 1, arrived: true, score: leastScore}, 0b01, 0b01},
	} {
		d := New(Config{Members: c.members, Source: &(&node{}).load, Refills: func() bool { return true }})
		d.refill = c.refill
		e := &event.Event{Coin: c.coin}
		d.mark(e)

		if e.Coin != c.want {
			t.Errorf("%+v: the coin is %02b", c, e.Coin)
		}
	}
}
