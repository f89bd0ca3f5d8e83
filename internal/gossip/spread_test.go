package gossip

import (
	"testing"
	"time"

	"github.com/quic-go/quic-go"
)

func TestOnlySlowConnectionsWithLossesSpreadTheirMessages(t *testing.T) {
	const ms, window = time.Millisecond, 8 * spreadStep
	for name, c := range map[string]struct {
		rtt   time.Duration
		lost  uint64
		takes time.Duration // to write eleven steps
	}{
		"slow, with losses": {100 * ms, 1, 100*ms - leastSpread},
		"slow":              {100 * ms, 0, 0},
		"fast, with losses": {10 * ms, 1, 0},
	} {
		var p spreader
		stats := quic.ConnectionStats{SmoothedRTT: c.rtt, BytesLost: c.lost, CongestionWindow: window}
		began, took := time.Now(), time.Duration(0)
		for left := 11 * spreadStep; left > 0; {
			bytes, pause := p.step(began.Add(took), stats, left)
			left -= bytes
			took += max(0, pause)
		}

		if took != c.takes {
			t.Errorf("%s: %v, want %v", name, took, c.takes)
		}
	}
}
