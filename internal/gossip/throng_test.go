package gossip

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/time/rate"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

// The tests in this file have strangers open connections endlessly, while a member reconnects.

// throng starts strangers that keep connecting from several sockets, and returns a function that
// stops them.
func throng(t *testing.T, n *node) (stop func()) {
	t.Helper()
	cert, err := tlsutil.Certificate(newKey(t), "intruder")
	if err != nil {
		t.Fatal(err)
	}
	config := tlsutil.Mutual(cert, protocols, func(tlsutil.Peer) error { return nil })
	remote, err := net.ResolveUDPAddr("udp", n.cfg.Book.Members[n.cfg.Self].Addr)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var strangers sync.WaitGroup
	for range 4 {
		socket, err := openSocket(t.Context(), "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		strangers.Go(func() {
			transport := &quic.Transport{Conn: socket}
			defer func() { _ = transport.Close(); _ = socket.Close() }()
			var dialling sync.WaitGroup
			for range 8 {
				dialling.Go(func() {
					for ctx.Err() == nil {
						if conn, err := transport.Dial(ctx, remote, config, &quic.Config{}); err == nil {
							_ = conn.CloseWithError(0, "")
						}
					}
				})
			}
			dialling.Wait()
		})
	}
	return sync.OnceFunc(func() { cancel(); strangers.Wait() })
}

// spend uses up the general allowance for connections.
func (n *node) spend() {
	n.entrance.mu.Lock()
	defer n.entrance.mu.Unlock()
	n.entrance.general.rate = rate.NewLimiter(0, 0)
}

// again restarts a member at the same address. Its general allowance is used up before a peer
// can connect.
func again(t *testing.T, old *node, members []member) *node {
	t.Helper()
	old.stop()
	self := old.cfg.Self
	n := prepare(t, setup{
		Book: old.cfg.Book, Self: self, Config: Config{Key: members[self].key, Listen: members[self].addr},
	})
	n.spend()
	return launch(t, n)
}

// TestAMemberComesBackThroughAThrong: strangers have used up the general allowance of both nodes.
func TestAMemberComesBackThroughAThrong(t *testing.T) {
	nodes, members := newCluster(t, 2)
	exchange(t, nodes[0], nodes[1], &event.Message{})
	for _, n := range nodes {
		defer throng(t, n)()
		n.spend()
	}
	for _, n := range nodes {
		kit.Await(t, "strangers are turned away", func() bool { return n.Stats().TurnedAway > 100 })
	}
	nodes[1] = again(t, nodes[1], members)
	exchange(t, nodes[1], nodes[0], &event.Message{})
	exchange(t, nodes[0], nodes[1], &event.Message{})
	if s := nodes[0].Stats(); s.Inbound > nodes[0].entrance.most+reservedOpen*len(nodes) {
		t.Errorf("%+v", s)
	}
}

// TestRoomIsKeptForMembers: a member can connect from the address in the book though strangers have
// used up the general allowance.
func TestRoomIsKeptForMembers(t *testing.T) {
	nodes, members := newCluster(t, 2)
	exchange(t, nodes[0], nodes[1], &event.Message{})
	nodes[0].spend()
	nodes[1] = again(t, nodes[1], members)
	exchange(t, nodes[1], nodes[0], &event.Message{})

	if _, err := intrude(t, members[0].addr, members[1].key); err == nil {
		t.Error("one from elsewhere is let in")
	}
	kit.Await(t, "both ways in are counted", func() bool {
		s, other := nodes[0].Stats(), nodes[1].Stats()
		return s.TurnedAway+other.TurnedAway > 0 && s.Reserved+other.Reserved > 0
	})
}

// TestRoomIsKeptWhereAMemberWasLast: also from another address, where the member has proved its
// key before.
func TestRoomIsKeptWhereAMemberWasLast(t *testing.T) {
	nodes := newStar(t, 2, asIs)
	exchange(t, nodes[0], nodes[1], &event.Message{})
	nodes[1].spend()
	whence := nodes[0].quic.Conn.LocalAddr().String()
	nodes[0].stop()
	nodes[1].awaitDisconnected(t, 0) // skips the copies that exchange may have sent
	n := run(t, setup{Book: nodes[0].cfg.Book, Config: Config{Key: nodes[0].cfg.Key, Listen: whence}})
	exchange(t, n, nodes[1], &event.Message{})
	if s := nodes[1].Stats(); s.Reserved == 0 {
		t.Errorf("%+v", s)
	}
}

// TestReservedRoomIsBounded: connections from a member's address use only that member's reserve.
func TestReservedRoomIsBounded(t *testing.T) {
	var e entrance
	e.init()
	e.resize(3)
	now := time.Now()
	for range reservedOpen {
		if e.enterReserve(now, 1) == nil {
			t.Fatal("there is no room")
		}
	}
	if e.enterReserve(now, 1) != nil {
		t.Error("there is more room than there may be")
	}
	if e.enterReserve(now, 2) == nil {
		t.Error("another member's room is taken")
	}
	came := 0
	for range 2 * reservedBurst {
		if r := e.enterReserve(now, 0); r != nil {
			came++
			e.leave(r)
		}
	}
	if came != reservedBurst {
		t.Errorf("it came %d times at once", came)
	}
	if e.enterReserve(now.Add(time.Second/reservedPerSecond), 0) == nil {
		t.Error("it may never come again")
	}
}

// TestARefusedConnectionIsNotCountedAsReserved: once a member's reserve is used up, its connections
// count only as turned away.
func TestARefusedConnectionIsNotCountedAsReserved(t *testing.T) {
	from := netip.MustParseAddrPort("127.0.0.1:1")
	var transport Transport
	transport.entrance.init() // without resize, there is no general capacity
	transport.view.Store(&View{roster: Roster{Members: 1}, peers: []*peer{{seen: from}}})
	for range reservedOpen + 2 {
		_, _ = transport.admit(context.Background(), &quic.ClientInfo{
			RemoteAddr: net.UDPAddrFromAddrPort(from), AddrVerified: true,
		})
	}
	reserved, refused := transport.reserved.Load(), transport.turnedAway.Load()
	if reserved != reservedOpen || refused != 2 {
		t.Errorf("%d connections used the reserve and %d were refused, want %d and 2", reserved, refused, reservedOpen)
	}
}
