package node

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// KeptEvents returns the number of events in memory.
func (n *Node) KeptEvents() int { return n.driverStatus.Load().Kept }

// KeptBytes returns the payload of the events in memory.
func (n *Node) KeptBytes() int { return n.driverStatus.Load().KeptBytes }

func TestAFullNodeMakesSmallEvents(t *testing.T) {
	const usual = 1 << 20
	for name, c := range map[string]struct {
		limit, unsaved   int64
		own, other, want int
	}{
		"no limit":              {unsaved: 1 << 30, own: 1 << 30, want: usual},
		"no load":               {limit: 512 << 20, want: usual},
		"own load":              {limit: 512 << 20, own: 4 << 20, want: tightPayload},
		"another member's load": {limit: 512 << 20, other: 48 << 20, want: usual / 2},
		"a large checkpoint":    {limit: 512 << 20, unsaved: 32 << 20, want: tightPayload},
	} {
		n := newTestNode(t, 2, func(cfg *Config) { cfg.Memory = memory.NewGauge(memory.Limit{Bytes: c.limit}) })
		n.applied.Unsaved.Store(c.unsaved)
		n.driverStatus.Store(&driver.Status{OwnPayload: c.own, Peers: []driver.PeerStatus{{}, {Payload: c.other}}})
		if got := n.fitPayload(usual); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
