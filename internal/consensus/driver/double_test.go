package driver

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// startDouble starts a second process with the key of node 0, which has a disk of its own.
func (c *cluster) startDouble() {
	n := &node{}
	cfg := c.nodes[0].cfg
	cfg.Source = &n.load
	n.Driver = New(cfg)
	c.double = len(c.nodes)
	c.nodes, c.due, c.cut = append(c.nodes, n), append(c.due, 0), append(c.cut, true)
	c.ordered, c.stale = append(c.ordered, 0), append(c.stale, nil)
	c.connect(c.double)
}

// work submits so many transactions at nodes in turn, which have time to be ordered.
func (c *cluster) work(times int, nodes ...int) {
	for k := range times {
		c.submit(nodes[k%len(nodes)], 1)
		c.run(20 * c.delay)
	}
}

// Two processes create events with one key. The first that receives a descendant of its own
// events stops by itself; the other stops when it is told that its key is in use. The other
// members continue.
func TestTwoProcessesWithOneKey(t *testing.T) {
	for _, busy := range []int{0, 3, 4} { // the first process, a peer, or the second one
		c := startClusterWith(t, Config{Members: 4, Exclusive: true}, 10*ms)
		c.work(20, 0, 1)
		c.startDouble()
		c.work(10, 1, busy, 2)
		first, second := c.nodes[0], c.nodes[c.double]
		if s := first.Status(); s.State != Doubled || s.Double.Seq == 0 || s.Double.Member == 0 {
			t.Errorf("%d: the first process is in state %d and knows of %+v", busy, s.State, s.Double)
		}
		if s := second.Status(); s.State != Active || !s.Foreign {
			t.Errorf("%d: the second process is in state %d, and was shown an event: %t", busy, s.State, s.Foreign)
		}
		second.KeyInUse()
		if s := second.Status(); s.State != Doubled || s.Double.Seq == 0 {
			t.Errorf("%d: the second process is in state %d and knows of %+v", busy, s.State, s.Double)
		}
		made, ordered := [2]uint64{first.Status().Own, second.Status().Own}, c.ordered[1]
		c.work(50, 1, 2, 3)
		if got := c.ordered[1] - ordered; got < 50 { // and perhaps what the two had under way
			t.Errorf("%d: the others ordered %d of 50 transactions", busy, got)
		}
		if after := [2]uint64{first.Status().Own, second.Status().Own}; after != made {
			t.Errorf("%d: events %d after %d", busy, after, made)
		}
	}
}

// A node is restored from a backup, and only one peer has its later events. That peer sends
// them after the node has reused their sequence numbers. They must not be taken for those of a
// second process.
func TestForgottenEventsDoNotProveASecondProcess(t *testing.T) {
	c := startClusterWith(t, Config{Members: 4, Exclusive: true}, 10*ms)
	const witness, restored = 2, 3
	var log []*event.Event
	c.nodes[restored].told = func(r Ready) { log = append(log, r.Persist...) }
	c.work(20, 0, 1, 2, 3)
	backup := slices.Clone(log)
	c.cut[0], c.cut[1] = true, true
	c.work(3, restored)
	forgotten := c.nodes[restored].Status().Own

	c.cut[0], c.cut[1], c.cut[witness] = false, false, true
	c.replace(restored)
	n := c.nodes[restored]
	replay(n, backup)
	c.connect(restored)
	c.run(5e9)
	c.work(4, 0, 1, restored)
	if own := n.Status().Own; own <= forgotten {
		t.Fatalf("it has made %d events, and %d before", own, forgotten)
	}
	c.connect(witness)
	c.work(20, 0, 1, 2, 3)
	c.expectActive(t, 0, 1, 2, 3)
	if !n.Status().Foreign {
		t.Error("it was not shown what it had forgotten")
	}
}
