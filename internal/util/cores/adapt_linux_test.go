package cores

import (
	"context"
	"runtime"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

func TestTheTimerExpiresWhileTheProcessWorks(t *testing.T) {
	ctx, stop := context.WithCancel(kit.Context(t))
	defer stop()
	go func() {
		for ctx.Err() == nil {
			runtime.Gosched()
		}
	}()
	await, before := workTimer(ctx), used()
	for range 3 {
		if !await() {
			t.Fatal("the timer does not expire")
		}
	}
	if used() <= before {
		t.Error("the work is not counted")
	}
}
