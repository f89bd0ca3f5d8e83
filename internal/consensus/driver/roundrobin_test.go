package driver

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A member whose events stay low in the graph is always the next creator. It must not hold up the
// others with them.
func TestLowEventsDoNotHoldUpRoundRobin(t *testing.T) {
	c := startClusterWith(t, Config{Members: 4, Policy: Policy{RoundRobinWait: 8 * ms}}, ms/10)
	c.keepBusy(2000 * ms)
	c.cut[3] = true
	c.run(ms)
	gone := event.Parent{Creator: 3, Seq: 1 << 20, BirthRound: 1, ID: event.ID{1}}
	before, rounds := c.ordered[0], c.nodes[0].engine.Pending()
	for range 1000 {
		e := makeEvent(t, event.Event{
			Creator: 3, Seq: gone.Seq + 1, BirthRound: c.nodes[0].engine.Pending(), Parents: []event.Parent{gone},
		})
		gone = e.AsParent()
		for i := range 3 {
			c.nodes[i].Receive(3, &event.Message{Events: []*event.Event{e}}, c.now)
			c.handleReady(i)
		}
		c.submit(0, 1)
		c.run(7 * ms)
	}
	t.Logf("ordered %d of 1000, rounds %d", c.ordered[0]-before, c.nodes[0].engine.Pending()-rounds)
	if c.ordered[0]-before < 900 {
		t.Error("the cluster is held up")
	}
}
