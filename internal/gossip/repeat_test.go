package gossip

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
)

func TestRepeatsWhereItHelps(t *testing.T) {
	const packets, size, rtt = 1_000_000, 1000, 10 * time.Millisecond
	type path struct {
		loss float64 // the chance that a burst of packets is lost
		rtt  time.Duration
	}
	for _, c := range []struct {
		name        string
		once, twice path
		burst       int     // packets that are lost in a row
		least, most float64 // share of the packets that are repeated
	}{
		{"no loss", path{0, rtt}, path{0, rtt}, 1, 0, 0},
		{"rare overflows of a buffer", path{1e-5, rtt}, path{0, rtt}, 10, 0, 0},
		{"1 % at random", path{0.01, rtt}, path{0.0001, 3 * rtt}, 1, 0.9, 0.995},
		{"5 % at random", path{0.05, rtt}, path{0.0025, 3 * rtt}, 1, 0.7, 0.999},
		{"a full link with a short queue", path{0.01, rtt}, path{0.04, rtt}, 1, 0, 0.05},
		{"copies are lost too", path{0.01, rtt}, path{0.01, rtt}, 1, 0, 0.3},
		{"random loss, and no room for copies", path{0.01, rtt}, path{0.0001, 10 * rtt}, 1, 0, 0.001},
		{"a long queue already", path{0.01, 10 * rtt}, path{0, rtt}, 1, 0, 0},
	} {
		var r repeater
		random, s, now, repeated := rand.New(rand.NewPCG(1, 2)), quic.ConnectionStats{MinRTT: rtt, CongestionWindow: 12 * size}, c.once, 0.0
		losing := 0
		for s.PacketsSent = range uint64(packets) {
			if s.SmoothedRTT = now.rtt; random.Float64() < now.loss {
				losing = c.burst
			}
			if s.BytesSent += size; losing > 0 {
				s.BytesLost, losing = s.BytesLost+size, losing-1
			}
			r.update(s)
			if now = c.once; r.on {
				now, repeated = c.twice, repeated+1.0/packets
			}
		}
		if repeated < c.least || repeated > c.most {
			t.Errorf("%s: %.3f of the packets are repeated, want %g to %g", c.name, repeated, c.least, c.most)
		}
	}
}

// TestRepeatsWhenLossBegins: the clean time before the losses must not make the copies look useless.
func TestRepeatsWhenLossBegins(t *testing.T) {
	const clean = samplePackets - 100
	var r repeater
	var s quic.ConnectionStats
	for s.PacketsSent = range uint64(repeatPackets) {
		if s.BytesSent++; s.PacketsSent >= clean && (!r.on && s.PacketsSent%20 == 0 || s.PacketsSent%400 == 0) {
			s.BytesLost++
		}
		if s.CongestionWindow = 10; s.PacketsSent <= clean { // the first loss shrinks a large window
			s.CongestionWindow = 1000
		}
		if r.update(s); r.on != (s.PacketsSent >= clean+40) {
			t.Fatalf("at packet %d repeating is %v", s.PacketsSent, r.on)
		}
	}
}
