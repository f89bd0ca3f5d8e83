package gossip

import (
	"net"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// tunnel is a socket behind a tunnel with an MTU of 1,280 bytes, as many VPNs have. Longer packets
// are dropped. The IPv4 and UDP headers take 28 bytes.
type tunnel struct{ net.PacketConn }

func (t tunnel) WriteTo(p []byte, addr net.Addr) (int, error) {
	if len(p) > 1280-28 {
		return len(p), nil
	}
	return t.PacketConn.WriteTo(p, addr)
}

func TestPeersBehindATunnel(t *testing.T) {
	nodes := newStar(t, 2, func(c *setup) { c.Conn = tunnel{c.Conn} })
	nodes[0].awaitConnected(t, 1)
	nodes[1].awaitConnected(t, 0)
	want := make([]event.ID, 3000)
	if got := exchange(t, nodes[0], nodes[1], &event.Message{Want: want}); len(got.Want) != len(want) {
		t.Errorf("a message of %d questions came with %d", len(want), len(got.Want))
	}
}
