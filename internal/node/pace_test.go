package node

import (
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// apart is a Transport with the one-way delays from member 0 to the others, in µs. A processor
// quota makes its routes look long.
type apart struct {
	deaf
	delays []int64
}

func (a apart) Link(peer int) (driver.Link, bool) {
	if peer == 0 {
		return driver.Link{}, false
	}
	return driver.Link{Shortest: 2000 * a.delays[peer-1], RoundTrip: int64(100 * time.Millisecond)}, true
}

func TestRoundRobinNeedsAShortageAndNearPeers(t *testing.T) {
	for name, c := range map[string]struct {
		delays []int64
		syncs  bool
		suits  bool
	}{
		"a lone node":                {},
		"four nodes on a LAN":        {delays: []int64{200, 250, 250}, suits: true},
		"with synced logs":           {delays: []int64{200, 250, 250}, syncs: true},
		"with one peer farther away": {delays: []int64{30, 40, 1000}},
		"seven in a data center":     {delays: slices.Repeat([]int64{400}, 6), suits: true},
		"sixteen nodes":              {delays: slices.Repeat([]int64{200}, 15)},
	} {
		n := newTestNode(t, len(c.delays)+1, func(cfg *Config) { cfg.Syncs = c.syncs })
		l := newLoop(n, apart{delays: c.delays})
		l.verifyTime = 80 * time.Microsecond

		for _, short := range []bool{false, true, false} {
			n.SetShortOfProcessor(short)
			l.chooseRoundRobin(n.cfg.Now())
			l.publishStatus()
			if got := n.Status().RoundRobin; got != (short && c.suits) {
				t.Errorf("%s, short of processor time %v: round robin is %v", name, short, got)
			}
		}
	}
}
