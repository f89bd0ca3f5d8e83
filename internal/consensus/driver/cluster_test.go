package driver

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// cluster is a set of drivers on links with equal delay, in virtual time. Messages from and to a
// node that is cut off are silently dropped.
type cluster struct {
	now    int64
	delay  int64      // ns from one node to another
	jitter *rand.Rand // chooses a message's extra delay, less than three times the usual one; nil if there is none
	nodes  []*node
	due    []int64  // by node: its next tick, 0 if none
	cut    []bool   // by node: it is cut off
	double int      // a second node with the key of node 0, which gets the same messages; 0 if none
	mail   []letter // under way, in the order in which it arrives
	taken  int      // events inserted, by all nodes

	route func(*letter) bool // if not nil, it may change a letter, or drop it by returning false

	ordered []int            // by node: transactions
	stale   [][]*event.Event // by node
}

type letter struct {
	at       int64
	from, to int
	message  *event.Message
}

// startCluster connects nodes, each under the limits, and runs until all of them are active.
func startCluster(t testing.TB, members int, delay int64, limits Limits) *cluster {
	return startClusterWith(t, Config{Members: members, Limits: limits}, delay)
}

// startClusterWith starts a cluster whose nodes share a configuration, except for Self and Source.
func startClusterWith(t testing.TB, cfg Config, delay int64) *cluster {
	c := newCluster(cfg, delay)
	for i, n := range c.nodes {
		for p := range c.nodes {
			if p != i {
				n.Connected(p, c.now)
			}
		}
		c.handleReady(i)
	}
	c.run(20 * delay)
	for i, n := range c.nodes {
		if n.Status().State != Active {
			t.Fatalf("node %d is not active", i)
		}
	}
	return c
}

// newCluster returns nodes that do not know of each other yet.
func newCluster(cfg Config, delay int64) *cluster {
	members := cfg.Members
	c := &cluster{
		now: 1e9, delay: delay, due: make([]int64, members), cut: make([]bool, members),
		ordered: make([]int, members), stale: make([][]*event.Event, members),
	}
	for i := range members {
		n := &node{}
		cfg.Self, cfg.Source = i, &n.load
		n.Driver = New(cfg)
		c.nodes = append(c.nodes, n)
	}
	return c
}

// connect lets a node and those that are not cut off know each other.
func (c *cluster) connect(i int) {
	c.cut[i] = false
	for p, n := range c.nodes {
		if n.self != c.nodes[i].self && !c.cut[p] {
			n.Connected(c.nodes[i].self, c.now)
			c.handleReady(p)
			c.nodes[i].Connected(n.self, c.now)
		}
	}
	c.handleReady(i)
}

// handleReady processes a node's output and sends its messages.
func (c *cluster) handleReady(i int) {
	n := c.nodes[i]
	r := n.handleReady()
	c.taken += len(r.Persist)
	c.stale[i] = append(c.stale[i], r.Stale...)
	for _, round := range r.Ordered {
		for _, o := range round.Events {
			c.ordered[i] += o.Event.Transactions()
		}
	}
	for _, s := range r.Send {
		c.post(letter{c.now + c.delay, i, s.To, s.Message})
		if s.To == 0 && c.double > 0 {
			c.post(letter{c.now + c.delay, i, c.double, s.Message})
		}
	}
	c.due[i] = n.NextTick()
}

// post sends a message, which arrives at its time or, with jitter, later.
func (c *cluster) post(l letter) {
	if c.route != nil && !c.route(&l) {
		return
	}
	if c.jitter != nil {
		l.at += c.jitter.Int64N(3 * c.delay)
	}
	at := len(c.mail)
	for at > 0 && c.mail[at-1].at > l.at {
		at--
	}
	c.mail = slices.Insert(c.mail, at, l)
}

// submit lets a node have so many transactions.
func (c *cluster) submit(i, count int) {
	c.nodes[i].load.waiting += count
	c.nodes[i].Submitted(c.now)
	c.handleReady(i)
}

// run lets so many ns pass.
func (c *cluster) run(ns int64) {
	end := c.now + ns
	for c.now < end {
		node, at := -1, end
		for i, due := range c.due {
			if due != 0 && due < at {
				node, at = i, due
			}
		}
		if len(c.mail) > 0 && c.mail[0].at <= at {
			c.deliver()
			continue
		}
		c.now = max(c.now, at)
		if node >= 0 {
			c.nodes[node].Tick(c.now)
			c.handleReady(node)
		}
	}
}

// deliver hands over the next message.
func (c *cluster) deliver() {
	l := c.mail[0]
	c.mail = c.mail[1:]
	c.now = max(c.now, l.at)
	if !c.cut[l.to] && !c.cut[l.from] {
		c.nodes[l.to].Receive(c.nodes[l.from].self, l.message, c.now)
		c.handleReady(l.to)
	}
}
