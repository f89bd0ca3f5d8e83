package driver

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// emptyNodes returns disconnected nodes with empty disks, each with payload to order.
func emptyNodes(members int) *cluster {
	c := newCluster(Config{Members: members, Durable: true}, 10*ms)
	for i := range c.nodes {
		c.cut[i] = true
		c.submit(i, 1)
	}
	return c
}

// replace replaces a node by one with an empty disk.
func (c *cluster) replace(i int) {
	n := &node{}
	cfg := c.nodes[i].cfg
	cfg.Durable, cfg.Source = true, &n.load
	n.Driver = New(cfg)
	for p, o := range c.nodes {
		if p != i && !c.cut[p] {
			o.Disconnected(i)
		}
	}
	c.nodes[i], c.cut[i], c.ordered[i] = n, true, 0
	c.mail = slices.DeleteFunc(c.mail, func(l letter) bool { return l.to == i || l.from == i })
}

// expectActive fails unless exactly these nodes are active.
func (c *cluster) expectActive(t *testing.T, nodes ...int) {
	t.Helper()
	for i, n := range c.nodes {
		if s := n.Status(); (s.State == Active) != slices.Contains(nodes, i) {
			t.Errorf("state %d of node %d, which waits for %v", s.State, i, s.Absent)
		}
	}
}

// expectOrdered fails unless all nodes have ordered so many transactions.
func (c *cluster) expectOrdered(t *testing.T, count int) {
	t.Helper()
	for i, got := range c.ordered {
		if got != count {
			t.Errorf("node %d has ordered %d transactions of %d", i, got, count)
		}
	}
}

func TestFoundingNeedsAllMembers(t *testing.T) {
	for _, members := range []int{1, 2, 4, 7} {
		c := emptyNodes(members)
		for i := range members {
			c.connect(i)
			if i == members-1 {
				break
			}
			c.run(60e9)
			c.expectActive(t)
			if got := c.nodes[0].Status().Absent; len(got) != members-1-i || got[0] != i+1 {
				t.Errorf("%d of %d are here, and node 0 waits for %d", i+1, members, got)
			}
		}
		c.run(5e9)
		c.expectOrdered(t, members)
	}
}

// A member that answered but has disconnected again does not count for founding.
func TestDisconnectedMemberDoesNotCountForFounding(t *testing.T) {
	c := emptyNodes(4)
	for i := range 3 {
		c.connect(i)
	}
	c.run(1e9)
	c.cut[1] = true
	for _, i := range []int{0, 2} {
		c.nodes[i].Disconnected(1)
		c.nodes[1].Disconnected(i)
	}
	c.connect(3)
	c.run(5e9)
	c.expectActive(t)
	c.connect(1)
	c.run(5e9)
	c.expectOrdered(t, 4)
}

func TestFoundedWithoutTheAbsent(t *testing.T) {
	c := emptyNodes(4)
	for i := range 3 {
		c.connect(i)
	}
	c.run(60e9)
	c.nodes[2].Found(c.now)
	c.handleReady(2)
	c.run(15e9)
	c.expectActive(t, 0, 1, 2)
	c.connect(3)
	c.run(5e9)
	c.expectOrdered(t, 4)
}

// A member that runs an older program begins with n−f. The others follow it.
func TestMembersFollowAnEarlyFounder(t *testing.T) {
	c := emptyNodes(4)
	n := c.nodes[1]
	n.empty = false
	for i := range 3 {
		c.connect(i)
	}
	c.run(15e9)
	c.expectActive(t, 0, 1, 2)
}

// A cluster that was founded and has had nothing to do has no event. One of its nodes starts again
// while another is away.
func TestNodeRejoinsAClusterWithoutEvents(t *testing.T) {
	c := newCluster(Config{Members: 4, Durable: true}, 10*ms)
	for i := range c.nodes {
		c.cut[i] = true
	}
	for i := range c.nodes {
		c.connect(i)
	}
	c.run(5e9)
	c.expectActive(t, 0, 1, 2, 3)
	c.replace(3)
	c.replace(2)
	c.connect(2)
	c.run(5e9)
	c.expectActive(t, 0, 1, 2)
}

// Three of four nodes lose their disks. They must not start a second history beside that of the
// fourth, whether it is up or starts last, and whether or not all of them had created events.
func TestNoSecondHistory(t *testing.T) {
	for name, lone := range map[string]struct{ away, silent bool }{
		"the fourth stays":      {},
		"the fourth comes last": {away: true},
		"one had made nothing":  {away: true, silent: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := startClusterWith(t, Config{Members: 4, Limits: Limits{KeptEvents: 100}}, 10*ms)
			c.cut[0] = lone.silent
			for range 500 {
				c.submit(1, 1)
				c.run(100 * ms)
			}
			for i := range 3 {
				c.replace(i)
			}
			c.cut[3] = lone.away
			for i := range 3 {
				c.connect(i)
				c.submit(i, 1)
			}
			c.run(60e9)
			if lone.away {
				c.expectActive(t, 3)
				c.connect(3)
				c.run(60e9)
			}
			for i, n := range c.nodes[:3] {
				if s := n.Status(); s.Pending > 1 || s.State != Lost || s.Own > 0 && !lone.silent {
					t.Errorf("node %d decides round %d and has made %d events; its state is %d",
						i, s.Pending, s.Own, s.State)
				}
			}
		})
	}
}

// A node that has lost its disk rejoins a working cluster, although a peer reports an own event of
// it that never existed.
func TestALiarDoesNotKeepAnEmptyNodeOut(t *testing.T) {
	c := startCluster(t, 4, 10*ms, Limits{})
	work := func(times int) {
		for range times {
			c.submit(1, 1)
			c.run(100 * ms)
		}
	}
	work(20)
	c.replace(3)
	c.connect(3)
	c.nodes[3].told = func(Ready) { c.nodes[3].peers[0].ownTips = []event.Tip{{Creator: 3, Seq: 1e6}} }
	work(100)
	c.expectActive(t, 0, 1, 2, 3)
}
