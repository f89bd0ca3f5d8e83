package flow

import (
	"sync"
	"time"
)

// QUIC takes every lost packet for congestion, and a stream waits until the packet is sent again.
// On a radio link, which loses packets at random, that would set the cluster's rate and latency. So
// a node sends each datagram to a peer twice while that prevents losses. The peer's QUIC drops the
// second copy (RFC 9000 §12.3).
const (
	// A link is lossy if it has sampleLosses losses within samplePackets packets. Losses within one
	// congestion window count once.
	sampleLosses, samplePackets = 3, 2000
	// repeatPackets is for how many packets a link repeats before it measures anew, and for
	// how many it rests if repeating did not help. A link with few packets repeats for at
	// most repeatFor.
	repeatPackets = 20_000
	repeatFor     = time.Minute
	// After a sign of congestion, a link does not repeat for fullPackets packets, which is seconds
	// on a thin link and a moment on a fast one. To the other links it counts as full for fullFor.
	fullPackets = 200
	fullFor     = time.Second
)

// Repeater decides whether the datagrams of a link are sent twice.
type Repeater struct {
	All *FullLinks // shared with the links that may have the same bottleneck

	on             bool
	untilPacket    uint64 // while on, repeating ends at this count of sent packets; otherwise it must not begin earlier
	firstPacket    uint64 // where the current sample begins: at a loss, or where repeating began
	losses         uint64 // in the current sample
	packetsPerLoss uint64 // in the sample that turned repeating on
	bytesLost      uint64 // at the last update
	bytesSent      uint64 // at the last loss that was counted

	began  time.Time // when repeating began
	proven bool      // since then, the copies have halved the losses of a whole sample
}

// On reports whether datagrams are to be sent twice.
func (r *Repeater) On() bool { return r.on }

// Update takes the current reading of the link.
func (r *Repeater) Update(now time.Time, s Reading) {
	if !r.on && r.losses == 0 {
		r.firstPacket = s.PacketsSent
	}
	lost := s.BytesLost > r.bytesLost
	r.bytesLost = s.BytesLost
	if lost && s.BytesSent-r.bytesSent >= s.CongestionWindow {
		r.losses++
		r.bytesSent = s.BytesSent
	}

	sent, sampled := s.PacketsSent, s.PacketsSent-r.firstPacket
	lossy := r.losses >= sampleLosses
	longest := longQueue + min(s.Route, longQueue) // long routes vary more
	queueing := s.meanQueue() > longest
	useless := r.on && lossy && sampled/r.losses < r.leastPacketsPerLoss()

	// A small buffer is full too briefly to raise the average, but it is full when it drops a
	// packet. Chance also gives this sign on a radio link, so it stops the copies only briefly.
	overflow := lost && s.LatestQueue() > longest
	if queueing || useless || overflow {
		r.untilPacket = max(r.untilPacket, sent+fullPackets)
		r.All.add(now, r)
	}

	switch {
	case r.on && (queueing || useless): // congestion, which copies make worse
		r.on = false
		r.untilPacket = sent + repeatPackets
	case r.on && overflow:
		r.on = false
		r.untilPacket = sent + fullPackets
	case r.on && (sent >= r.untilPacket || now.Sub(r.began) > repeatFor || r.All.several(now)):
		r.on = false
		r.untilPacket = sent
	case r.on && r.losses >= 2*sampleLosses: // a new sample, or a good past would hide new congestion
		r.proven = true
	case r.on || sampled <= samplePackets && !lossy: // the sample goes on
		return
	case sampled <= samplePackets && sent >= r.untilPacket && !r.All.several(now):
		r.on = true
		r.began = now
		r.proven = false
		r.untilPacket = sent + repeatPackets
		r.packetsPerLoss = sampled / (sampleLosses - 1) // the sample spans the gaps between its losses
	}
	r.firstPacket, r.losses = sent, 0
}

// leastPacketsPerLoss returns how rare losses must be for the copies to go on. They must halve the
// losses at first. Later samples need less, or one of the many would fail by chance.
func (r *Repeater) leastPacketsPerLoss() uint64 {
	if r.proven {
		return r.packetsPerLoss
	}
	return 2 * r.packetsPerLoss
}

// FullLinks notices when two links are congested at once. The bottleneck is then likely this node's
// own, and copies on any link would add to it. A single link shows only that its peer is slow.
type FullLinks struct {
	mu       sync.Mutex // guards the following
	latest   *Repeater
	latestAt time.Time
	otherAt  time.Time // when a link other than latest was last congested
}

// add records that a link is congested.
func (f *FullLinks) add(now time.Time, r *Repeater) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if r != f.latest {
		f.otherAt = f.latestAt
	}
	f.latest, f.latestAt = r, now
}

// several reports whether more than one link counts as full.
func (f *FullLinks) several(now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return now.Sub(f.otherAt) < fullFor
}
