// Package cores runs a quiet process on one processor. With more, Go's scheduler wakes another thread for nearly every goroutine that
// becomes ready, which takes a quarter of a quiet node's processor time and delays its messages.
package cores

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	quietWork = 200 * time.Millisecond // a process is quiet if it uses less processor time than this in a second
	burstWork = 10 * time.Millisecond  // it is busy again once it has used this much within twice that time
)

// available is the value of GOMAXPROCS before it was last lowered.
var available atomic.Int32

// Count returns how many processors the process has when it is busy. Use it in place of runtime.GOMAXPROCS(0).
func Count() int { return max(runtime.GOMAXPROCS(0), int(available.Load())) }

// adapt sets GOMAXPROCS until ctx ends. The function used returns the processor time so far, and await blocks until it has reached a value.
func adapt(ctx context.Context, used func() time.Duration, await func(time.Duration) error) {
	var err error
	for before := used(); err == nil && pace.Sleep(ctx, time.Second); before = used() {
		if used()-before >= quietWork {
			continue
		}
		available.Store(int32(runtime.GOMAXPROCS(0)))
		runtime.GOMAXPROCS(1)
		for busy := false; !busy && err == nil && ctx.Err() == nil; {
			began, before := time.Now(), used()
			err = await(before + burstWork)
			busy = 2*(used()-before) > time.Since(began)
		}
		runtime.SetDefaultGOMAXPROCS()
	}
}
