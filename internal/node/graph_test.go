package node_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/trace/graph"
)

func TestGraphAndLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, nil)
		c.start(0, 1, 2, 3)
		c.submit(0, 0, 4)
		c.awaitAgreement(5, 0, 1, 2, 3)
		if n := c.members[0].node.Status().OrderLatency.Count(); n != 5 {
			t.Errorf("%d latencies of 5 transactions", n)
		}
		for _, m := range c.members {
			g, err := m.node.Graph().Look(t.Context(), graph.MaxEvents, 0)
			if err != nil || !slices.ContainsFunc(g.Events, func(e graph.Event) bool { return e.Judge }) {
				t.Fatalf("first look: %+v, %v", g, err)
			}
			if _, err := m.node.Graph().Look(t.Context(), 1, 1); !errors.Is(err, graph.ErrNotRecorded) {
				t.Errorf("a transaction from before the first look: %v", err)
			}
		}
		c.submit(0, 5, 1)
		c.awaitAgreement(7, 0, 1, 2, 3)
		index := c.members[0].node.Status().Stream.Index
		for _, m := range c.members {
			g, err := m.node.Graph().Look(t.Context(), 1, index)
			if err != nil {
				t.Fatal(err)
			}
			e := g.Events[0]
			if e.Creator != 0 || e.LastIndex != index || e.OrderedIn == 0 || e.Seen.IsZero() || len(e.Parents) == 0 ||
				!slices.Equal(e.Messages, []graph.Message{{Index: index, Topic: "from/0", ClientID: "c0-5"}}) {
				t.Errorf("the event of index %d: %+v", index, e)
			}
		}
	})
}
