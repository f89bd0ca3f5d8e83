package level

import (
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

const second = int64(time.Second)

// promises returns promises of those members for level 6, given ten seconds ago.
func promises(now int64, members ...int) (all []event.LevelPromise) {
	for _, m := range members {
		all = append(all, event.LevelPromise{Creator: m, Level: Queues, Time: now - 10*second})
	}
	return all
}

func TestPromisesSuffice(t *testing.T) {
	const now = 1_700_000_000 * second
	genuine := func(*event.LevelPromise) bool { return true }
	without := func(all []event.LevelPromise, left ...int) []event.LevelPromise {
		for i := range all {
			all[i].Without = left
		}
		return all
	}
	changed := func(all []event.LevelPromise, change func(*event.LevelPromise)) []event.LevelPromise {
		change(&all[len(all)-1])
		return all
	}
	for _, c := range []struct {
		what     string
		members  int
		promises []event.LevelPromise
		suffice  bool
	}{
		{"all four", 4, promises(now, 0, 1, 2, 3), true},
		{"alone", 1, promises(now, 0), true},
		{"three of four", 4, promises(now, 0, 1, 2), false},
		{"one of four twice", 4, promises(now, 0, 1, 2, 2), false},
		{"out of order", 4, promises(now, 0, 2, 1, 3), false},
		{"somebody else's", 4, promises(now, 0, 1, 2, 4), false},
		{
			"another level's",
			4,
			changed(promises(now, 0, 1, 2, 3), func(w *event.LevelPromise) { w.Level = Shares }),
			false,
		},
		{
			"lapsed",
			4,
			changed(promises(now, 0, 1, 2, 3), func(w *event.LevelPromise) { w.Time = now - Lifetime - 1 }),
			false,
		},
		{
			"at its end",
			4,
			changed(promises(now, 0, 1, 2, 3), func(w *event.LevelPromise) { w.Time = now - Lifetime }),
			true,
		},
		{
			"of the future",
			4,
			changed(promises(now, 0, 1, 2, 3), func(w *event.LevelPromise) { w.Time = now + 1 }),
			false,
		},
		{"one left out", 4, without(promises(now, 0, 1, 3), 2), true},
		{"another left out", 4, without(promises(now, 0, 1, 3), 1), false},
		{
			"one does not agree",
			4,
			changed(without(promises(now, 0, 1, 3), 2), func(w *event.LevelPromise) { w.Without = nil }),
			false,
		},
		{
			"one of seven does not agree", 7,
			changed(without(promises(now, 0, 1, 2, 3, 4, 5), 6), func(w *event.LevelPromise) { w.Without = nil }), true,
		},
		{"two of four left out", 4, without(promises(now, 0, 1), 2, 3), false},
		{"one of three left out", 3, without(promises(now, 0, 1), 2), false},
	} {
		if got := PromisesSuffice(c.members, Queues, now, c.promises, genuine); got != c.suffice {
			t.Errorf("%s: %v", c.what, got)
		}
	}
	forged := func(w *event.LevelPromise) bool { return w.Creator != 2 }
	if PromisesSuffice(4, Queues, now, promises(now, 0, 1, 2, 3), forged) {
		t.Error("a forged promise counts")
	}
}

func TestTrackerIsReadyWhenAllHaveLongSupportedTheLevel(t *testing.T) {
	r := NewTracker(0, 4, Queues, 5*time.Minute)
	ready := func(now int64) bool { next, at := r.Next(now); return next == Queues && now >= at }
	now := second
	hear := func(supports uint64, members ...int) {
		for _, m := range members {
			r.Record(m, Report{Supports: supports, Next: supports}, now)
		}
	}
	hear(Queues, 1, 2)
	hear(First, 3)
	if got := r.Silent(Queues, now); !slices.Equal(got, []int{3}) {
		t.Errorf("waits for %v", got)
	}
	now += 10 * second
	hear(Queues, 1, 2, 3)
	begun := now
	for ; now < begun+300*second; now += 30 * second {
		hear(Queues, 1, 2, 3)
		if ready(now) || r.Promise(Queues, now) {
			t.Fatalf("ready after %d s", (now-begun)/second)
		}
	}
	if hear(Queues, 1, 2, 3); !ready(now) || r.Promise(Shares, now) || !r.Promise(Queues, now) {
		t.Error("not ready for level 6 alone after five minutes")
	}
	now += 2 * 60 * second // nobody is heard of
	if ready(now) || len(r.Silent(Queues, now)) != 3 {
		t.Error("ready without the others")
	}
	if hear(Queues, 1, 2, 3); ready(now) {
		t.Error("ready at once when they are back")
	}
}

func TestTrackerLeavesOutMembersWithASupermajority(t *testing.T) {
	r := NewTracker(0, 4, Queues, 0)
	now := second
	r.LeaveOut([]int{3}, now)
	r.Record(1, Report{Supports: Queues, Without: []int{3}}, now)
	r.Record(2, Report{Supports: Queues}, now)
	if next, _ := r.Next(now); next != First {
		t.Errorf("level %d with two of four operators", next)
	}
	r.Record(2, Report{Supports: Queues, Without: []int{3}}, now)
	next, _ := r.Next(now)
	if next != Queues || !slices.Equal(r.LeftOut(now), []int{3}) || len(r.Silent(Queues, now)) > 0 {
		t.Errorf("level %d with three of four operators, without %v", next, r.LeftOut(now))
	}
	now += Agreement
	r.Record(1, Report{Supports: Queues, Without: []int{3}}, now)
	r.Record(2, Report{Supports: Queues, Without: []int{3}}, now)
	if next, _ := r.Next(now); next != First || r.Self(now).Without != nil {
		t.Errorf("level %d though an agreement has lapsed", next)
	}
}

// TestTrackerWaitsForTheLongestDelay: nobody promises anything as long as another member would
// not rise.
func TestTrackerWaitsForTheLongestDelay(t *testing.T) {
	r := NewTracker(0, 2, Queues, time.Minute)
	now := second
	for _, said := range []struct {
		of Report
		in int64 // seconds until all are ready
	}{
		{Report{Supports: Queues, Next: First}, 60}, // it has not heard yet that all speak level 6
		{Report{Supports: Queues, Next: Queues, In: time.Hour}, 3600},
		{Report{Supports: Queues, Next: Queues, In: time.Second}, 60},
	} {
		r.Record(1, said.of, now)
		if next, at := r.Next(now); next != Queues || at != now+said.in*second {
			t.Errorf("after %+v: level %d in %v", said.of, next, time.Duration(at-now))
		}
	}
	if s := r.Self(now + 20*second); s.Next != Queues || s.In != 40*time.Second {
		t.Errorf("says %+v of itself", s)
	}
}

// TestTrackerPromisesForAMinute: a member that gives no promise of its own must not keep the
// others' ways back closed.
func TestTrackerPromisesForAMinute(t *testing.T) {
	r := NewTracker(0, 2, Queues, 5*time.Minute)
	given := 0
	for now := second; now <= 3600*second; now += second {
		r.Record(1, Report{Supports: Queues, Next: Queues}, now)
		if r.Promise(Queues, now) {
			given++
		}
	}
	if given < 300 || given > 600 {
		t.Errorf("gives its promise in %d of 3600 s", given)
	}
}
