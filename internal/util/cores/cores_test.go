package cores

import (
	"context"
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

func TestProcessorsFollowTheLoad(t *testing.T) {
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		t.Skip("this machine has one processor")
	}

	synctest.Test(t, func(t *testing.T) {
		steps := []struct {
			percent int
			wanted  bool
			want    int
		}{
			{150, false, all},
			{80, false, 1},
			{105, false, all},
			{0, false, 1},
			{50, true, all},
			{50, false, 1},
		}
		const step, slice = 2500 * time.Millisecond, 10 * time.Millisecond

		began := time.Now()
		used := func() (sum time.Duration) {
			for i, s := range steps {
				sum += min(max(time.Since(began)-time.Duration(i)*step, 0), step) * time.Duration(s.percent) / 100
			}
			return sum
		}
		worked := func() <-chan os.Signal {
			expired := make(chan os.Signal)
			time.AfterFunc(slice, func() { close(expired) })
			return expired
		}
		wanted := pace.NewSignal()
		ctx, stop := context.WithCancel(t.Context())
		go load{used, wanted, worked}.adapt(ctx)

		for i, s := range steps {
			for range step / slice {
				if s.wanted {
					wanted.Raise()
				}
				time.Sleep(slice)
			}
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
