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
	await, before := workTimer(ctx), Used()
	for range 3 {
		if !await() {
			t.Fatal("the timer does not expire")
		}
	}
	if Used() <= before {
		t.Error("the work is not counted")
	}
}
