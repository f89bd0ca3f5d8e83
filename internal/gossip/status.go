package gossip

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
)

// counters are the running totals for one peer's PeerStatus.
type counters struct {
	connects, messagesIn, messagesOut, bytesIn, bytesOut atomic.Uint64
	dropped, overflows, malformedIn, breaches, crowdings atomic.Uint64
	doubles                                              atomic.Uint64
	requestsServed, requestsRefused, requestsDelayed     atomic.Uint64
	bytesServed, bytesRepeated                           atomic.Uint64

	wire wireCounter
}

// Stats describes incoming connections. The counts are since the start.
type Stats struct {
	Inbound    int    // incoming connections and handshakes in progress
	TurnedAway uint64 // connections refused because of the limits on incoming connections; a correct peer tries again

	// Connections from members' addresses that fell back on their reserve, as the general limit
	// was reached.
	Reserved uint64

	Strangers uint64 // handshakes with a key that is not another member's

	// Doubles counts how often another process with this node's key was seen. While there is one,
	// it is seen about every half minute.
	Doubles    uint64
	DoubleAddr string    // address of the last such process, or "" if unknown
	DoubleSeen time.Time // when such a process was last seen; zero: never
}

// Stats returns the statistics of the transport as a whole. Peers returns those of each peer.
func (t *Transport) Stats() Stats {
	s := Stats{
		Inbound: t.entrance.inbound(), TurnedAway: t.turnedAway.Load(), Reserved: t.reserved.Load(),
		Strangers: t.strangers.Load(),
	}
	t.doubles.mu.Lock()
	defer t.doubles.mu.Unlock()
	s.Doubles = t.doubles.count
	s.DoubleAddr = t.doubles.addr
	s.DoubleSeen = t.doubles.seen
	return s
}

// PeerStatus describes one other member. The counts are since the start, over all connections.
type PeerStatus struct {
	Member     int
	Addr       string // the address in the address book
	Connected  bool
	For        time.Duration // time since the peer last connected or disconnected
	Protocol   int           // version of foxmq-gossip, 2 to 5; 0 if not connected
	RemoteAddr string        // the address of the connection; "" if not connected
	RTT        time.Duration // smoothed round-trip time, 0 if unknown
	MinRTT     time.Duration // shortest round-trip time on the present route, 0 if unknown
	Wire       Wire

	Connects                uint64 // connections in either direction
	MessagesIn, MessagesOut uint64
	BytesIn, BytesOut       uint64 // size of the messages and their frames, without QUIC's overhead
	BytesRepeated           uint64 // size of the datagrams that were sent twice because the link loses packets
	Dropped                 uint64 // messages not sent because the queue overflowed or they were too large
	Overflows               uint64 // times that the queue overflowed
	Malformed               uint64 // connections closed because of malformed messages
	Breaches                uint64 // connections closed because of messages that no correct peer sends
	Crowdings               uint64 // times that the peer was blocked because it connected too often

	Doubles  uint64        // times that two processes with the peer's key were seen
	KeptAway time.Duration // how long the peer is still blocked because it misbehaved

	RequestsServed  uint64 // requests of the peer that were answered
	RequestsRefused uint64 // requests that were refused, or whose answer was cut off
	RequestsDelayed uint64 // requests that were delayed because the peer sends them too often
	BytesServed     uint64 // size of all answers and refusals, including incomplete ones
}

// Peers returns the status of all other members, in the address book's order.
func (t *Transport) Peers() []PeerStatus {
	return container.Map(withoutSelf(t.members()), (*peer).status)
}

func (p *peer) status() PeerStatus {
	s := PeerStatus{
		Member: p.number(), Addr: p.addr(), For: p.sinceChange(),
		Connects:   p.connects.Load(),
		MessagesIn: p.messagesIn.Load(), MessagesOut: p.messagesOut.Load(),
		BytesIn: p.bytesIn.Load(), BytesOut: p.bytesOut.Load(), BytesRepeated: p.bytesRepeated.Load(),
		Dropped: p.dropped.Load(), Overflows: p.overflows.Load(), Malformed: p.malformedIn.Load(),
		Breaches: p.breaches.Load(), Crowdings: p.crowdings.Load(), KeptAway: max(0, p.blockedFor()),
		Doubles:        p.doubles.Load(),
		RequestsServed: p.requestsServed.Load(), RequestsRefused: p.requestsRefused.Load(),
		RequestsDelayed: p.requestsDelayed.Load(), BytesServed: p.bytesServed.Load(),
	}

	s.Wire = p.wire.read(p.currentConnection)
	s.Wire.Out += s.BytesRepeated

	if c := p.currentConnection(); c != nil {
		s.Connected, s.Protocol = true, c.protocol
		s.RemoteAddr = c.conn.RemoteAddr().String()
		r := c.link.measure()
		s.RTT, s.MinRTT = r.SmoothedRTT, r.Route
	}
	return s
}

// Wire counts the bytes of all datagrams that were exchanged with a peer. It includes the headers
// of UDP and IP, except those of copies.
type Wire struct {
	In, Out uint64
	Lost    uint64 // the part of Out that QUIC has taken for lost
}

// The size of the IP and UDP headers of a datagram.
const headersIPv4, headersIPv6 = 28, 48

// plus returns w with the datagrams of a connection, which may be closed or nil.
func (w Wire) plus(c *connection) Wire {
	if c == nil {
		return w
	}
	headers := uint64(headersIPv6)
	if addrPort(c.conn.RemoteAddr()).Addr().Unmap().Is4() {
		headers = headersIPv4
	}

	s := c.conn.ConnectionStats()
	w.In += s.BytesReceived + headers*s.PacketsReceived
	w.Out += s.BytesSent + headers*s.PacketsSent
	w.Lost += c.link.bytesLost()
	return w
}

// wireCounter adds up QUIC's counts over a peer's connections. It misses a connection that begins
// and ends between two readings.
type wireCounter struct {
	mu      sync.Mutex
	latest  *connection // guarded by mu
	earlier Wire        // of the connections before latest; guarded by mu
}

func (c *wireCounter) read(current func() *connection) Wire {
	c.mu.Lock()
	defer c.mu.Unlock()

	if inUse := current(); inUse != nil && inUse != c.latest {
		c.earlier = c.earlier.plus(c.latest)
		c.latest = inUse
	}
	return c.earlier.plus(c.latest)
}
