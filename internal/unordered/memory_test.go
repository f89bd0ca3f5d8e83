package unordered

import (
	"testing"
	"time"
)

func TestOtherNodesSubscriptionsAreBoundedByMemory(t *testing.T) {
	inCluster(t, []int{0, 1, 2, robot}, func(c *cluster) {
		const limit, count = 1 << 20, 4000
		small, busy, modest, behind := c.nodes[0], c.nodes[1], c.nodes[2], c.nodes[robot]
		small.LimitBytes(limit)
		c.link(0, 1, 2, robot)

		many := busy.subscribeMany(count, "$share/g/%d")
		busy.subscribe("a", "$share/g/last")
		if kept := len(small.nodes[1].entries); kept > count/2 || small.Stats().Unannounced != count+1-kept {
			c.Fatalf("%d entries are kept; %+v", kept, small.Stats())
		}

		modest.subscribe("a", "$share/g/modest")
		small.publish("modest")
		modest.expect("modest")

		busy.subscribe("a", "plain")
		small.publish("plain")
		behind.publish("plain")
		busy.expect("plain", "plain")

		for _, s := range many {
			busy.Unsubscribe(s)
		}
		c.pass(3 * time.Second)
		for _, from := range []*testNode{small, behind} {
			from.publish("other", "plain", "last")
			busy.expect("plain", "last")
		}
		if small.Stats().Unannounced != 0 {
			c.Errorf("with enough room: %+v", small.Stats())
		}
	})
}
