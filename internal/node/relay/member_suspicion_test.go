package relay

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

func (f *testFollower) dead() bool { return !f.row().Started }

func (f *testFollower) wantDeath() {
	f.w.Helper()
	if took := f.w.await("the death", nodeTimeout+2*time.Second, f.dead); took < nodeTimeout-checkEvery {
		f.w.Errorf("dead after %v", took)
	}
}

func TestAbsentFollowerDies(t *testing.T) {
	for _, members := range []int{1, 2, 3, 4} {
		run(t, members, func(w *world) {
			f := w.join()
			time.Sleep(time.Minute)
			f.stop()

			// A process that reports but does not start keeps no clients alive.
			w.launch(f.cfg.Key, func(f *testFollower) { f.hangs = true })
			f.wantDeath()
		})
	}
}

func TestHangingFollowerDiesInAnIdleCluster(t *testing.T) {
	run(t, 4, func(w *world) {
		f := w.join()
		set(w, &f.hangs, true)
		f.publish(1, 0)
		f.wantDeath()
		if lag := w.members[0].Followers()[0].Lag; lag < nodeTimeout-2*time.Second {
			w.Errorf("the member sees a lag of %v", lag)
		}

		set(w, &f.hangs, false)
		w.await("the end", time.Second, func() bool { return errors.Is(get(w, &f.err), ErrDead) })
		w.await("a new start", time.Second, w.launch(f.cfg.Key, func(*testFollower) {}).Started)
	})
}

func TestOneWrongReportExcusesNoLaterLag(t *testing.T) {
	s := newSuspicion(&MemberConfig{NodeTimeout: nodeTimeout}, nil)
	f := &replica.Follower{Number: 256, Incarnation: 1}
	s.watches = map[int]watch{f.Number: s.observe(f, Progress{Incarnation: 1, Index: math.MaxUint64}, 5)}

	for range nodeTimeout/checkEvery + 1 {
		s.record(6)
	}
	if w := s.observe(f, Progress{Incarnation: 1, Index: 5}, 6); !s.fails(&w) {
		t.Errorf("a follower that hangs at index 5 is not suspected: %+v", w)
	}
}

func TestMemberSuspectsOnceAndWithdraws(t *testing.T) {
	run(t, 4, func(w *world) {
		f := w.launch(w.admit(), func(f *testFollower) { f.cutOff = []int{3} })
		w.await("the suspicion", 2*nodeTimeout, func() bool { return len(f.row().SuspectedBy) == 1 })

		rounds := len(get(w, &w.rounds))
		time.Sleep(time.Minute)
		if len(get(w, &w.rounds)) != rounds || f.dead() {
			w.Error("the cluster is not idle, or the follower is dead")
		}

		set(w, &f.cutOff, nil)
		w.await("the withdrawal", 2*time.Second, func() bool { return len(f.row().SuspectedBy) == 0 })
	})
}

func TestTimeWithoutAQuorumIsNoAbsence(t *testing.T) {
	run(t, 1, func(w *world) {
		f := w.join()
		f.stop()
		w.command(&command.Tick{})
		time.Sleep(nodeTimeout / 2)

		set(w, &w.members[0].noQuorum, true)
		time.Sleep(time.Minute)
		set(w, &w.members[0].noQuorum, false)
		f.wantDeath()
	})
}

func TestOnlyLargeDeathsAreSpread(t *testing.T) {
	for clients, gap := range map[int]time.Duration{10: 0, 100_000: 4 * time.Second} {
		run(t, 4, func(w *world) {
			set(w, &w.clients, clients)
			followers := []*testFollower{w.join(), w.join(), w.join(), w.join()}
			time.Sleep(time.Minute)
			for _, f := range followers {
				f.stop()
			}

			// Each member casts one vote in each gap, and a death needs three. A member that checks just after
			// a death votes for the next one, so the twelve votes for four deaths may take only two gaps.
			followers[0].wantDeath()
			var took time.Duration
			for _, f := range followers[1:] {
				took += w.await("the next death", gap+checkEvery/2, f.dead)
			}
			if took < 2*gap-checkEvery {
				w.Errorf("%v from the first death to the last", took)
			}
		})
	}
}
