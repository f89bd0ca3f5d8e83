package sim

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// floodWithMessages keeps a link full until the run ends.
func floodWithMessages(w *World, l *link) {
	l.distortion = fillsLink
	w.net.sendBallast(l)
}

// floodWithOneMessage sends the longest message, which passes for a large event at first.
func floodWithOneMessage(w *World, l *link) {
	w.net.enqueue(l, &transfer{unsent: event.MaxMessage, ballast: true, travel: func(int64) {}})
}

// floodWithEvents sends new events of a far round from member 0 to member 3, which cannot tell them
// from those of a busy publisher.
func floodWithEvents(w *World, l *link) {
	payload := event.AppendTransaction(nil, make([]byte, 2*w.sc.Rate))
	e := &event.Event{Seq: 1, BirthRound: 1 << 20, Time: w.now, Payload: payload}
	if err := e.Seal(domain); err != nil {
		panic(err)
	}

	w.net.enqueue(l, &transfer{unsent: len(payload), travel: func(wait int64) {
		w.after(wait+l.mean, func() { w.deliver(0, 3, &event.Message{Events: []*event.Event{e}}) })
		floodWithEvents(w, l)
	}})
}

// flooded returns a world whose liars fill all thin links from its start to its end.
func flooded(sc Scenario) *World {
	sc.Distort = 0
	sc.Rounds = 20
	w := New(sc)
	w.net.eachLink(func(from, to int, l *link) {
		if from < sc.liars() && from != to {
			floodWithMessages(w, l)
		}
	})
	return w
}

// Every message to a thin member waits for a second in the liar's queue, and no driver can change
// that. A round takes a few such steps. If the liar shows its events to only some members, each step
// needs requests and replies too.
func TestOrderingGoesOnDuringAFlood(t *testing.T) {
	t.Parallel()
	seeds := []uint64{156, 59, 39, 85} // hard ones, with a buffer of a second
	for _, seed := range seeds[:seedCount(2, uint64(len(seeds)))] {
		sc, err := Named("liars on thin links", seed)
		if err != nil || sc.Buffer != 1e9 {
			t.Fatalf("%v: %v", sc, err)
		}
		if r := runSampled(t, flooded(sc), func() {}); r.Longest > 20*time.Second {
			t.Errorf("seed %d: no round for %v with the scheme %q", seed, r.Longest, sc.Scheme)
		}

		sc.Scheme = "silent"
		if r := runSampled(t, flooded(sc), func() {}); r.Longest < time.Second || r.Longest > 4*time.Second {
			t.Errorf("seed %d: no round for %v with a silent liar, want 1 to 4 s", seed, r.Longest)
		}
	}
}

// The liar withholds its events from the thin member, and keeps that member's link full, so that they
// seem to be on their way. The member may wait until the bytes prove useless. If they never do, it may
// wait once, but not again after each reply.
func TestALiarCannotKeepAThinMemberBehind(t *testing.T) {
	t.Parallel()
	if behind := timeBehind(t, floodWithMessages); behind > 15*time.Second {
		t.Errorf("useless messages kept the member behind for %v", behind)
	}
	if behind := timeBehind(t, floodWithOneMessage); behind > 25*time.Second {
		t.Errorf("one long message kept the member behind for %v", behind)
	}
	if behind := timeBehind(t, floodWithEvents); behind > time.Minute {
		t.Errorf("new events kept the member behind for %v", behind)
	}
}

// timeBehind returns when a flooded member has caught up with a short load that it got no pushes of.
func timeBehind(t *testing.T, flood func(*World, *link)) time.Duration {
	t.Helper()
	const lasts, loadLasts = 90e9, 1500e6
	sc := oneThinMember(1)
	sc.Span = lasts
	sc.Load = Load{Gap: 1000 * lasts}
	sc.Liars = Liars{Schemers: 1, Scheme: "one peer"}

	w := New(sc)
	liar, thin := w.members[0].hosts[0], w.members[3].hosts[0]
	liar.liar.scheme = open{}
	w.after(1e9, func() {
		liar.audience = []bool{true, true, true, false}
		flood(w, &w.net.links[liar.index][thin.index])
	})

	behindTill := w.now
	runSampled(t, w, func() {
		if w.now < startTime+loadLasts {
			w.members[1].hosts[0].submitOne()
			for range 100 {
				liar.source.submit(pieceSize)
			}
		}
		if thin.state.round < w.check.rounds() {
			behindTill = w.now
		}
	})
	return time.Duration(behindTill - startTime)
}
