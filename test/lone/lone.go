// Package lone is a node in the test's own process, alone in its cluster, for tests of clients. It can be started again on what it has
// stored, while the clients go on.
package lone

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

// Node is the node.
type Node struct {
	Addr string // where it listens, on loopback TCP; the same after Restart

	inside *listener.Inside // outlives the servers

	mu      sync.Mutex
	cluster *foxmqtest.Cluster // guarded by mu
}

// Start starts a node, which ends with the test. Its machine stays at the first level.
func Start(t testing.TB) *Node {
	t.Helper()
	return start(t, func(o *foxmq.Options) { o.HoldLevel = true })
}

// StartRisen is Start at the highest machine level.
func StartRisen(t testing.TB) *Node {
	t.Helper()
	return start(t)
}

func start(t testing.TB, change ...func(*foxmq.Options)) *Node {
	t.Helper()
	n := &Node{inside: listener.NewInside(), cluster: foxmqtest.Start(t, 1, change...)}
	n.Addr = n.cluster.Addr(0)
	n.serve()
	t.Cleanup(n.inside.Close)
	return n
}

// serve lets the present server take the connections of Dial.
func (n *Node) serve() {
	server := n.cluster.Server(0)
	go func() { _ = server.Serve(n.inside.Listen()) }() // until the server ends
}

// Restart stops the node and starts it again after a pause. Connections end; who dials meanwhile waits.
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

// Dial connects within the process, as a program with that name; without one, as anybody.
func (n *Node) Dial(ctx context.Context, program string) (net.Conn, error) {
	ours, theirs := inproc.New(program)
	if err := n.inside.Take(ctx, theirs); err != nil {
		return nil, err
	}
	return ours, nil
}
