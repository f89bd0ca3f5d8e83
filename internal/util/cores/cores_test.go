package cores

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestProcessorsFollowTheLoad(t *testing.T) {
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		t.Skip("this machine has one processor")
	}
	synctest.Test(t, func(t *testing.T) {
		steps := []struct{ peers, percent, want int }{
			{3, 90, all},
			{3, 30, all},
			{3, 10, 1},
			{3, 30, 1},
			{3, 60, all},
			{3, 30, all},
			{3, 0, 1},
			{0, 1, all},
			{1, 0, 1},
		}
		const step = 2500 * time.Millisecond
		began := time.Now()
		used := func() (sum time.Duration) {
			for i, s := range steps {
				sum += min(max(time.Since(began)-time.Duration(i)*step, 0), step) * time.Duration(s.percent) / 100
			}
			return sum
		}
		ctx, stop := context.WithCancel(t.Context())
		go adapt(ctx, used, func() bool {
			time.Sleep(10 * time.Millisecond)
			return ctx.Err() == nil
		})
		for i, s := range steps {
			Peers.Store(int32(s.peers))
			time.Sleep(step)
			if got := runtime.GOMAXPROCS(0); got != s.want || Count() != all {
				t.Errorf("step %d: %d of %d processors, want %d of %d", i, got, Count(), s.want, all)
			}
		}
		stop()
		if time.Sleep(step); runtime.GOMAXPROCS(0) != all {
			t.Error("the processors are not given back at the end")
		}
	})
}
