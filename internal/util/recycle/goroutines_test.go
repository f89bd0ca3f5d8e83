package recycle

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestGoroutinesAreReusedAndNeverMakeWorkWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // fails if a goroutine outlives the context
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		g := NewGoroutines(ctx)

		var running atomic.Int32
		runAtOnce := func(count int32) {
			release := make(chan struct{})
			for range count {
				g.Go(func() {
					running.Add(1)
					<-release
					running.Add(-1)
				})
			}

			synctest.Wait()
			if got := running.Load(); got != count {
				t.Errorf("%d of %d functions run", got, count)
			}
			close(release)
			synctest.Wait()
		}

		for _, step := range []struct{ atOnce, spare int32 }{{2, 2}, {1, 2}, {2, 2}, {10 * maxSpare, maxSpare}} {
			runAtOnce(step.atOnce)
			if got := g.spare.Load(); got != step.spare {
				t.Errorf("%d spare goroutines after %d functions, want %d", got, step.atOnce, step.spare)
			}
		}
	})
}
