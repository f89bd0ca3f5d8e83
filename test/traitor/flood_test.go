package traitor

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// Without budgets, a single event of most of these floods keeps every node busy for minutes
// or hours.
var floods = map[string]flood{
	"broadcasts":                 {bytes: 1 << 20, command: afterSubscribers(broadcast)},
	"broadcasts in large events": {bytes: 16 << 20, command: afterSubscribers(broadcast)},
	"wills":                      {bytes: 256 << 10, command: afterSubscribers(connectWithWill)},
	"takeovers":                  {bytes: 1 << 20, command: takeOverFullSession, silent: true},
	"ticks":                      {bytes: 1 << 20, command: func(int) command.Command { return &command.Tick{} }},
}

// afterSubscribers connects persistent sessions that subscribe to the topic t, before the
// other commands.
func afterSubscribers(cmd func(int) command.Command) func(int) command.Command {
	const subscribers = 3000

	return func(i int) command.Command {
		connection := uint64(i/2 + 1)
		switch {
		case i >= 2*subscribers:
			return cmd(i)
		case i%2 == 0:
			return &command.Connect{Connection: connection, ClientID: fmt.Sprint(i), Expiry: 3600}
		}
		return subscribe(connection)
	}
}

func subscribe(connection uint64) command.Command {
	return &command.Subscribe{Connection: connection, Subscriptions: []command.Subscription{{Filter: "t", QoS: 1}}}
}

func broadcast(int) command.Command {
	return &command.Publish{Connection: 1, Message: command.Message{Topic: "t"}}
}

// connectWithWill makes connections whose wills all come due with the next event.
func connectWithWill(i int) command.Command {
	return &command.Connect{Connection: uint64(i), ClientID: fmt.Sprint(i), Will: &command.Message{Topic: "t"}}
}

// takeOverFullSession fills a session's queue, and passes the session back and forth between
// two users.
func takeOverFullSession(i int) command.Command {
	switch {
	case i == 1:
		return subscribe(1)
	case i > 1 && i < 30_000:
		return &command.Publish{Connection: 1, Message: command.Message{Topic: "t", QoS: 1}}
	}
	return &command.Connect{Connection: uint64(i + 1), ClientID: "full", User: fmt.Sprint(i % 2), Expiry: 3600}
}

// While a member floods the cluster with costly commands, the others serve their clients, stay
// small, and remove it.
func TestAFloodingMemberIsRemoved(t *testing.T) {
	for name, flood := range floods {
		t.Run(name, func(t *testing.T) {
			// The others differ in their size and price, which the state machine's tests check.
			if name != "broadcasts" && os.Getenv("FOXMQ_LONG") == "" {
				t.Skip("takes long; set FOXMQ_LONG")
			}

			c := cluster.Start(t, 4)
			kit.Await(t, "the highest level", func() bool {
				s, err := c.Status(0)
				return err == nil && s.Node.Level.Level == level.Highest
			})
			c.Kill(self)
			w := newWatch(t, c)

			newTraitor(t, c).play(t, &flooder{flood: flood})
			for range 5 {
				awaitSkippedEvent(t, c)
			}

			began := time.Now()
			w.expectOrder(t, messages(45))
			t.Logf("a message takes %v", time.Since(began)/time.Duration(w.sent))
			if flood.bytes <= 1<<20 { // nodes that fetch larger events from each other reach the limit on requests
				expectTrust(t, c)
			}

			awaitSkippedEvent(t, c) // the flood goes on
			began = time.Now()
			c.Propose(honest, "remove", fmt.Sprint(self))
			awaitRemoval(t, c)
			t.Logf("the removal takes %v", time.Since(began))

			w.expectOrder(t, messages(30))
			expectBounds(t, c)
			expectLowPeaks(t, c)
		})
	}
}

// awaitSkippedEvent waits until another event of the flooder is ordered, and exceeds its budget.
func awaitSkippedEvent(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	skipped := func() float64 { return c.Metrics(0).Of("node_peer_over_budget_total", self) }

	before := skipped()
	kit.Await(t, "the flooder to exceed its budget", func() bool { return skipped() > before })
}

// awaitRemoval waits for the list without the flooder. That takes some rounds, and on a busy machine
// the flood makes each of them last many seconds.
func awaitRemoval(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	removed := func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.List.Number == 2
	}
	if !kit.Comes(5*kit.Patience, removed) {
		t.Fatal("the flooder is still a member")
	}

	for _, node := range honest {
		c.Nodes[node].AwaitList(2)
	}
}

// expectLowPeaks checks the most memory that each node has ever occupied, where the system
// reports it.
func expectLowPeaks(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for _, node := range honestNodes(c) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Pid(node)))
		_, peak, found := strings.Cut(string(status), "VmHWM:")
		if !found {
			continue
		}

		var kib int
		_, err := fmt.Sscan(peak, &kib)
		kit.Must(t, err)
		t.Logf("node %d has occupied up to %d MiB", node, kib>>10)
		if kib>>10 > mostMemory {
			t.Errorf("that is more than %d MiB", mostMemory)
		}
	}
}
