package gossip

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// TestConnectionsOutliveARoster: the next handler gets a member's connection under its new index,
// and nothing of a peer that is no member any more.
func TestConnectionsOutliveARoster(t *testing.T) {
	nodes := newStar(t, 4, asIs)
	n := nodes[0]
	for range 3 {
		n.next(t, func(c call) bool { return c.kind == "connected" })
	}
	for _, other := range nodes[1:] {
		other.awaitConnected(t, 0)
	}
	r, next := n.view.Load().roster, &node{Transport: n.Transport, recorder: newRecorder(), cfg: n.cfg, logs: n.logs}
	r.Peers, r.Members, r.Handler = []membership.Member{r.Peers[3], r.Peers[0], r.Peers[1]}, 2, next.recorder
	n.SetRoster(r)
	nodes[1].Send(0, &event.Message{Answer: true})
	nodes[2].awaitDisconnected(t, 0)
	nodes[3].Send(0, &event.Message{Boot: true})
	for _, kind := range []string{"connected", "message"} {
		if c := next.next(t, func(call) bool { return true }); c.kind != kind || c.peer != 0 {
			t.Errorf("want %s of peer 0, got %+v", kind, c)
		}
	}
	if s := n.Peers(); len(s) != 1 || s[0].Member != 3 || s[0].Connects != 1 {
		t.Errorf("%+v", s)
	}
}
