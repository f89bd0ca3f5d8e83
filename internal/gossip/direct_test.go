package gossip

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

// muteSocket drops what is written to it once muted is set.
type muteSocket struct {
	net.PacketConn
	muted atomic.Bool
}

func (s *muteSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	if s.muted.Load() {
		return len(b), nil
	}
	return s.PacketConn.WriteTo(b, to)
}

// QUIC buffers direct writes up to the receive window, whose size the peer chooses.
func TestAHugeReceiveWindowDoesNotLiftTheQueueLimit(t *testing.T) {
	const window, queued = 1 << 40, 64
	n, members := besieged(t, setup{Config: Config{QueueMessages: queued, IdleTimeout: 10 * patience}})
	cert, err := tlsutil.Certificate(members[1].key, "slow peer")
	kit.Must(t, err)
	socket, err := openSocket(t.Context(), "127.0.0.1:0")
	kit.Must(t, err)
	peer := &muteSocket{PacketConn: socket}
	transport := &quic.Transport{Conn: peer}
	t.Cleanup(func() { transport.Close(); socket.Close() })
	conn, err := transport.Dial(t.Context(), n.cfg.Conn.LocalAddr(),
		tlsutil.Mutual(cert, protocols, func(tlsutil.Peer) error { return nil }),
		&quic.Config{
			InitialStreamReceiveWindow:     window,
			InitialConnectionReceiveWindow: window,
			MaxIdleTimeout:                 10 * patience,
		})
	kit.Must(t, err)
	say(t, conn, greeting(n, func(*hello) {}))
	n.awaitConnected(t, 1)
	peer.muted.Store(true) // nothing is acknowledged from now on

	m := &event.Message{Events: []*event.Event{newEvent(t, n.cfg.Book, 1<<10)}}
	for sent := 0; n.Send(1, m); sent += 1 << 10 {
		if sent > 8<<20 {
			t.Fatalf("%d bytes wait for a peer whose queue holds %d messages", sent, queued)
		}
	}
	if s := n.Peers()[0]; s.Overflows != 1 {
		t.Errorf("status %+v", s)
	}
}
