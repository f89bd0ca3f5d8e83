// Package foxmqtest runs real FoxMQ nodes inside a test: one, or a cluster. They are ready in well
// under a second, and stop when the test ends.
//
//	func TestBids(t *testing.T) {
//		cluster := foxmqtest.Start(t, 4)
//		cluster.Client(0).Publish(t.Context(), foxmq.Message{Topic: "bid/7"})
//		connectYourProgramTo(cluster.Addr(3))
//	}
package foxmqtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
)

// readyTimeout is how long a node may take to become ready.
const readyTimeout = time.Minute

// Cluster holds the nodes of a test. Use it only on the test's goroutine.
type Cluster struct {
	t       testing.TB
	nodes   []node                 // the members, and then the followers
	change  []func(*foxmq.Options) // as given to Start
	members int
}

type node struct {
	options foxmq.Options
	server  *foxmq.Server
	client  *foxmq.Client
	stop    func()
}

// Start starts a cluster of n nodes on the loopback, and waits until all are ready. Anonymous
// clients may log in. The change functions can edit each node's options before it starts. The
// nodes' warnings and errors go to the test's log.
func Start(t testing.TB, n int, change ...func(*foxmq.Options)) *Cluster {
	t.Helper()
	dir := t.TempDir()
	if err := reserveMembers(t, dir, n); err != nil {
		t.Fatal(err)
	}
	all, err := foxmq.LocalCluster(dir, n)
	if err != nil {
		t.Fatal(err)
	}

	c := &Cluster{t: t, change: change, members: n}
	for _, o := range all {
		c.add(o, nil)
	}

	// Start all nodes before waiting for any: a node is not ready without a quorum.
	for i := range c.nodes {
		c.await(i)
	}
	return c
}

// AddFollower starts a follower with an invitation of its own, and waits until it is ready. It
// returns the index by which the other methods know it. The change functions of Start apply to it
// too, before those given here.
func (c *Cluster) AddFollower(change ...func(*foxmq.Options)) int {
	c.t.Helper()
	o := foxmq.Options{Dir: c.nodes[0].options.Dir, DataDir: c.t.TempDir(), Join: c.invite()}
	i := c.add(o, change)
	c.await(i)
	return i
}

// invite returns a token from the first member that runs.
func (c *Cluster) invite() string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()

	var invitation foxmq.Invitation
	err := foxmq.ErrStopped
	for i := 0; i < c.members && errors.Is(err, foxmq.ErrStopped); i++ {
		invitation, err = c.Server(i).Invite(ctx, 0)
	}
	if err != nil {
		c.t.Fatalf("invite a follower: %v", err)
	}
	return invitation.Token
}

// add starts one more node, and returns its index.
func (c *Cluster) add(o foxmq.Options, change []func(*foxmq.Options)) int {
	c.t.Helper()
	o.AllowAnonymousLogin = true
	o.Logger = slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	for _, f := range slices.Concat(c.change, change) {
		f(&o)
	}
	if o.MQTTAddr == "" {
		o.MQTTAddr = reserveListener(c.t)
	}

	i := len(c.nodes)
	c.nodes = append(c.nodes, node{options: o})
	c.run(i)
	return i
}

// run starts node i, and registers its stop as a cleanup of the test.
func (c *Cluster) run(i int) {
	c.t.Helper()
	server, err := foxmq.New(c.nodes[i].options)
	if err != nil {
		c.t.Fatal(err)
	}
	client, err := server.Client(fmt.Sprint("node", i))
	if err != nil {
		c.t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()

	c.nodes[i].server = server
	c.nodes[i].client = client
	c.nodes[i].stop = sync.OnceFunc(func() {
		_ = client.Close() // the test may have closed it
		cancel()

		err := <-ended
		removedByTest := i >= c.members && errors.Is(err, foxmq.ErrRemoved)
		if err != nil && !removedByTest {
			c.t.Errorf("node %d: %v", i, err)
		}
	})
	c.t.Cleanup(c.nodes[i].stop)
}

func (c *Cluster) await(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	if err := c.nodes[i].server.Ready(ctx); err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}

	if addr := c.nodes[i].server.Addr("mqtt"); addr != nil {
		c.nodes[i].options.MQTTAddr = addr.String() // for Addr, and for the next start
	}
}

// Server returns the server of node i.
func (c *Cluster) Server(i int) *foxmq.Server { return c.nodes[i].server }

// Client returns an in-process client of node i. It works until that node is stopped.
func (c *Cluster) Client(i int) *foxmq.Client { return c.nodes[i].client }

// Addr returns the host:port on which node i listens for MQTT clients. It stays the same when the
// node is stopped or restarted.
func (c *Cluster) Addr(i int) string { return c.nodes[i].options.MQTTAddr }

// Stop stops node i, if it runs.
func (c *Cluster) Stop(i int) { c.nodes[i].stop() }

// Restart stops a node if it runs, starts it with its old data, and waits until it is ready. The
// node then has a new Server and a new Client.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.Stop(i)
	c.run(i)
	c.await(i)
}
