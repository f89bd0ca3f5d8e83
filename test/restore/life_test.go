package restore

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/chaos/verdict"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// live lets a life happen, and returns how long it took from the last start until all nodes
// were ready.
func live(t *testing.T, p plan) time.Duration {
	t.Helper()
	c := cluster.New(t, cluster.Config{Nodes: p.nodes, Keep: true, Flags: []string{"--connect-timeout", "3s"}})
	w := admit(t, c, p)
	var known []verdict.Publisher // when the newest copy was begun
	restores := make([]func(), p.nodes)
	for _, s := range p.copies {
		time.Sleep(s.pause)
		if s.node == p.running {
			restores[s.node] = c.Backup(s.node)
			continue
		}
		if s.node != p.lost {
			known = w.published()
		}
		if code := c.Terminate(s.node); code != 0 {
			t.Errorf("node %d was stopped and ended with %d", s.node, code)
		}
		w.nodes.Booted(s.node)
		restores[s.node] = c.Backup(s.node)
		c.Restart(s.node)
	}
	time.Sleep(p.copies[0].pause) // what is published now is lost
	for i := range c.Nodes {
		c.Kill(i)
		w.nodes.Booted(i)
	}
	w.leave()
	for i, restore := range restores {
		if i == p.lost {
			c.Wipe(i)
		} else {
			restore()
		}
	}
	last := start(c, p)
	awaitReady(t, c)
	took := time.Since(last)
	t.Logf("all ready %.1fs after the last start", took.Seconds())
	w.judge(known)
	awaitOneStream(t, c)
	return took
}

// start starts all nodes and returns when the last one was.
func start(c *cluster.Cluster, p plan) time.Time {
	for _, s := range p.starts {
		time.Sleep(s.pause)
		c.Restart(s.node)
	}
	if p.killed >= 0 {
		time.Sleep(p.starts[0].pause)
		c.Kill(p.killed)
		c.Restart(p.killed)
	}
	return time.Now()
}

// awaitReady waits until all nodes are ready. Where they are not, their logs tell what their
// goroutines do.
func awaitReady(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for ends := time.Now().Add(kit.Patience); ; time.Sleep(20 * time.Millisecond) {
		reasons := map[int]string{}
		for i := range c.Nodes {
			if ready, reason := c.Ready(i); !ready {
				reasons[i] = reason
			}
		}
		switch {
		case len(reasons) == 0:
			return
		case time.Now().After(ends):
			for i := range c.Nodes {
				c.Dump(i)
			}
			t.Fatalf("not ready after %v: %v", kit.Patience, reasons)
		}
	}
}

// awaitOneStream waits until all nodes are at one index, and fails if they have come there by
// different streams.
func awaitOneStream(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for ends := time.Now().Add(kit.Patience); ; time.Sleep(20 * time.Millisecond) {
		hashes := map[uint64]map[string]bool{} // by index
		for i := range c.Nodes {
			s, err := c.Status(i)
			if err != nil {
				t.Fatal(err)
			}
			at := s.Node.Stream
			if hashes[at.Index] == nil {
				hashes[at.Index] = map[string]bool{}
			}
			hashes[at.Index][at.Hash] = true
			if len(hashes[at.Index]) > 1 {
				t.Fatalf("the streams of two nodes differ at index %d: %v", at.Index, hashes[at.Index])
			}
		}
		switch {
		case len(hashes) == 1:
			return
		case time.Now().After(ends):
			t.Fatalf("the nodes are at different indexes: %v", hashes)
		}
	}
}
