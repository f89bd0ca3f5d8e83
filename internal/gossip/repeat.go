package gossip

import (
	"net"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"
)

// QUIC takes every lost packet for congestion, and a stream waits until the packet is sent again. On a radio link, which loses packets at
// random, that would set the cluster's rate and latency. So a node sends each datagram twice to a peer while that prevents losses. The
// peer's QUIC drops the second copy (RFC 9000 §12.3).
const (
	// A link is lossy if sampleLosses losses happen within samplePackets packets. Packets that are found lost together count once.
	sampleLosses, samplePackets = 3, 2000
	// repeatPackets is for how many packets a link repeats before it measures anew, and for how many it rests if repeating did not help.
	repeatPackets = 20_000
	// A round trip that takes queueDelay longer than twice the shortest shows that the link has no room for copies.
	queueDelay = 40 * time.Millisecond
)

// lossWatch makes the transport repeat the datagrams of one connection while its repeater says so.
type lossWatch struct {
	peer *peer
	conn *quic.Conn
	repeater
	addr netip.AddrPort // its key in Transport.lossy; zero: none
}

// check is called for each message from the peer, so an idle link needs no timer.
func (w *lossWatch) check() {
	if !w.update(w.conn.ConnectionStats()) {
		w.stop()
	} else if to, ok := w.conn.RemoteAddr().(*net.UDPAddr); ok && !w.addr.IsValid() {
		w.addr = to.AddrPort()
		w.peer.t.lossy.Store(w.addr, nil)
		w.peer.log().Debug("packets to peer get lost; sending each twice for a while")
	}
}

func (w *lossWatch) stop() {
	if w.addr.IsValid() {
		w.peer.t.lossy.Delete(w.addr)
		w.addr = netip.AddrPort{}
	}
}

func (t *Transport) sendsTwice(to *net.UDPAddr) bool {
	_, lossy := t.lossy.Load(to.AddrPort())
	return lossy
}

// repeater decides whether a link's datagrams are sent twice. It measures time in the packets that QUIC has sent.
type repeater struct {
	on      bool
	until   uint64 // while on, when repeating ends; otherwise, when it may begin
	began   uint64 // when the current sample began; one sample lasts as long as repeating does
	losses  uint64 // in the current sample
	lost    uint64 // QUIC's count of lost packets at the last update
	spacing uint64 // the mean time between losses in the sample that turned repeating on
}

// update takes the connection's current statistics, and reports whether datagrams are to be sent twice.
func (r *repeater) update(s quic.ConnectionStats) bool {
	if s.PacketsLost > r.lost {
		r.losses++
	}
	r.lost = s.PacketsLost
	now, queued := s.PacketsSent, s.SmoothedRTT > 2*s.MinRTT+queueDelay
	lossy, spacing := r.losses >= sampleLosses, (now-r.began)/max(r.losses, 1)
	switch {
	case r.on && (queued || lossy && spacing < 2*r.spacing): // congestion, which copies make worse
		r.on, r.until = false, now+repeatPackets
	case r.on && now >= r.until:
		r.on = false
	case r.on, now-r.began <= samplePackets && !lossy: // the sample goes on
		return r.on
	case now-r.began <= samplePackets && !queued && now >= r.until:
		r.on, r.until, r.spacing = true, now+repeatPackets, spacing
	}
	r.began, r.losses = now, 0
	return r.on
}
