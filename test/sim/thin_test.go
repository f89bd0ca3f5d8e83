package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// runSampled runs a world, and calls sample ten times a second while clients submit transactions.
func runSampled(t *testing.T, w *World, sample func()) Result {
	t.Helper()
	var repeat func()
	repeat = func() {
		sample()
		w.underLoad(100e6, repeat)
	}
	repeat()

	r, failure := w.Run()
	if failure != nil {
		t.Fatalf("%v\nin %v", failure, w.sc)
	}
	return r
}

// oneThinMember returns a cluster of four whose last member has 2 Mbit/s.
func oneThinMember(seed uint64) Scenario {
	sc := Scenario{Seed: seed, Members: 4}
	sc.Network = Network{Delay: 10e6, Jitter: 0.1, Thin: 1, Rate: 256e3, Buffer: 100e6, Queue: 8 << 20}
	sc.Load = Load{Gap: 200e6}
	return sc
}

// The invariants hold, and the driver's rules for full links have had a part in that.
func TestLiarsMeetThinLinks(t *testing.T) {
	t.Parallel()
	runs := int(seedCount(3, 20))
	busy, congested := map[int]bool{}, map[int]bool{}
	isCongested := func(p driver.PeerStatus) bool { return p.Congested }

	for seed := 1; seed <= runs; seed++ {
		sc, err := Named("liars on thin links", uint64(seed))
		if err != nil {
			t.Fatal(err)
		}
		w := New(sc)
		runSampled(t, w, func() {
			for _, correct := range w.check.logs {
				s := correct.host.driver.Status()
				if s.Busy {
					busy[seed] = true
				}
				if slices.ContainsFunc(s.Peers[sc.liars():], isCongested) {
					congested[seed] = true
				}
			}
		})
	}

	t.Logf("of %d runs, %d had a busy node and %d a congested correct peer", runs, len(busy), len(congested))
	if min(len(busy), len(congested)) <= runs/2 {
		t.Error("the links are seldom full")
	}
}

// A strong member catches up, and asks the thin one too, whose own events queue up behind its replies.
func TestRepliesLeaveRoomOnAThinLink(t *testing.T) {
	t.Parallel()
	const back = 12e9
	sc := oneThinMember(0) // with an odd seed, it would be an older program
	sc.Span = back + 10e9
	sc.Delay = 20e6
	sc.Buffer = 3e9
	w := New(sc)
	camera, absent, thin := w.members[0].hosts[0], w.members[1].hosts[0], w.members[3].hosts[0]
	w.net.links[thin.index][absent.index].mean /= 4 // so it is asked first
	w.after(1e9, absent.crash)
	w.after(back, absent.restart)

	longest := time.Duration(0)
	runSampled(t, w, func() {
		for range 15 {
			camera.source.submit(pieceSize)
		}
		for _, c := range thin.source.calls {
			if !c.answered {
				longest = max(longest, time.Duration(w.now-c.at))
			}
		}
	})
	if longest > 1500*time.Millisecond {
		t.Errorf("a client of the thin member has waited for %v", longest)
	}
}
