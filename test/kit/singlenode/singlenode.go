// Package singlenode runs a single node in the test's own process, for tests of clients. The node
// can be restarted on its stored data while the clients keep running.
package singlenode

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/inproc"
)

// Node is a cluster of one node that runs in the test's process.
type Node struct {
	Addr string // where it listens, on loopback TCP; the same after Restart

	inside *listener.Handoff // passes in-process connections to the current server; outlives restarts

	mu      sync.Mutex
	cluster *foxmqtest.Cluster // guarded by mu
}

// Start starts a node that stays at machine level 1. It ends with the test.
func Start(t testing.TB) *Node {
	t.Helper()
	return start(t, func(o *foxmq.Options) { o.HoldLevel = true })
}

// StartRisen starts a node at the highest machine level. It ends with the test.
func StartRisen(t testing.TB, change ...func(*foxmq.Options)) *Node {
	t.Helper()
	return start(t, change...)
}

func start(t testing.TB, change ...func(*foxmq.Options)) *Node {
	t.Helper()
	n := &Node{inside: listener.NewHandoff(), cluster: foxmqtest.Start(t, 1, change...)}
	n.Addr = n.cluster.Addr(0)
	n.serve()
	t.Cleanup(n.inside.Close)
	return n
}

// serve makes the currently running server accept the connections that Dial creates.
func (n *Node) serve() {
	server := n.cluster.Server(0)
	go func() { _ = server.Serve(n.inside.Listen()) }() // until the server ends
}

// Restart stops the node and starts it again after a pause. Connections end, and a Dial
// meanwhile waits.
func (n *Node) Restart(pause time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cluster.Stop(0)
	time.Sleep(pause)
	n.cluster.Restart(0)
	n.serve()
}

// End stops the node for good.
func (n *Node) End() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.inside.Close()
	n.cluster.Stop(0)
}

// Dial opens an in-process connection, as an embedding program with the given name would. With ""
// it connects as an ordinary client.
func (n *Node) Dial(ctx context.Context, program string) (net.Conn, error) {
	ours, theirs := inproc.New(program)
	if err := n.inside.Offer(ctx, theirs); err != nil {
		return nil, err
	}
	return ours, nil
}
