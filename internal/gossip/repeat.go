package gossip

import (
	"net"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
)

// QUIC takes every lost packet for congestion, and a stream waits until the packet is sent again. On a radio link, which loses packets at
// random, that would set the cluster's rate and latency. So a node sends each datagram to a peer twice while that prevents losses. The
// peer's QUIC drops the second copy (RFC 9000 §12.3). Only Linux's socket asks whether to repeat (socket.Offload).
const (
	// A link is lossy if it has sampleLosses losses within samplePackets packets. Losses within one congestion window count once.
	sampleLosses, samplePackets = 3, 2000
	// repeatPackets is for how many packets a link repeats before it measures anew, and for how many it rests if repeating did not help.
	repeatPackets = 20_000
	// A round trip that takes queueDelay longer than twice the shortest shows that the link has no room for copies.
	queueDelay = 40 * time.Millisecond
)

// watchLosses has a link's datagrams repeated when that helps, until stop is called.
func (p *peer) watchLosses(l *link) (stop func()) {
	to, ok := l.conn.RemoteAddr().(*net.UDPAddr)
	if !ok {
		return func() {}
	}
	r := &repeater{conn: l.conn, counters: &p.counters}
	p.t.repeaters.Store(to.AddrPort(), r)
	return func() { p.t.repeaters.CompareAndDelete(to.AddrPort(), r) }
}

// sendsTwice reports whether to repeat a write to the socket. quic-go's goroutines call it for each write, so it must not block.
func (t *Transport) sendsTwice(to *net.UDPAddr, bytes int) bool {
	found, ok := t.repeaters.Load(to.AddrPort())
	if !ok {
		return false
	}
	r := found.(*repeater)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.update(r.conn.ConnectionStats()); r.on {
		r.counters.bytesRepeated.Add(uint64(bytes))
	}
	return r.on
}

// repeater decides whether the datagrams of a link are sent twice.
type repeater struct {
	conn     *quic.Conn
	counters *counters

	mu             sync.Mutex // guards the following
	on             bool
	untilPacket    uint64 // while on, repeating ends at this count of sent packets; otherwise it must not begin earlier
	firstPacket    uint64 // where the current sample begins: at a loss, or where repeating began
	losses         uint64 // in the current sample
	packetsPerLoss uint64 // in the sample that turned repeating on
	bytesLost      uint64 // at the last update; QUIC's count of lost packets would include ECN's marks of congestion
	bytesSent      uint64 // at the last loss that was counted
}

// update takes the connection's current statistics.
func (r *repeater) update(s quic.ConnectionStats) {
	if !r.on && r.losses == 0 {
		r.firstPacket = s.PacketsSent
	}
	if s.BytesLost > r.bytesLost && s.BytesSent-r.bytesSent >= s.CongestionWindow {
		r.losses, r.bytesSent = r.losses+1, s.BytesSent
	}
	r.bytesLost = s.BytesLost
	sent, sampled := s.PacketsSent, s.PacketsSent-r.firstPacket
	lossy, queueing := r.losses >= sampleLosses, s.SmoothedRTT > 2*s.MinRTT+queueDelay
	switch {
	case r.on && (queueing || lossy && sampled/r.losses < 2*r.packetsPerLoss): // congestion, which copies make worse
		r.on, r.untilPacket = false, sent+repeatPackets
	case r.on && sent >= r.untilPacket:
		r.on = false
	case r.on || sampled <= samplePackets && !lossy: // the sample goes on
		return
	case sampled <= samplePackets && !queueing && sent >= r.untilPacket: // lossy; the sample spans the gaps between its losses
		r.on, r.untilPacket, r.packetsPerLoss = true, sent+repeatPackets, sampled/(sampleLosses-1)
	}
	r.firstPacket, r.losses = sent, 0
}
