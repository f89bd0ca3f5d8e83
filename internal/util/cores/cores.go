// Package cores runs a quiet process on one processor. With more, Go's scheduler wakes another
// thread for nearly every goroutine that becomes ready, which takes a quarter of a quiet node's
// processor time and delays its messages.
package cores

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// quietWork is the processor time in a second below which a process is quiet. It is busy again once
// it uses half of its one processor.
const quietWork = 200 * time.Millisecond

// Peers counts the process's connections to other nodes. Without any, the process keeps its
// processors: a lone node would save little, and answer bursts a quarter later.
var Peers atomic.Int32

// available is the value of GOMAXPROCS before it was last lowered.
var available atomic.Int32

// Count returns how many processors the process has when it is busy. Use it in place of
// runtime.GOMAXPROCS(0).
func Count() int { return max(runtime.GOMAXPROCS(0), int(available.Load())) }

// adapt sets GOMAXPROCS until ctx ends. The function used returns the processor time so far. The
// function await blocks until the process has used a few milliseconds more, and returns false if
// it cannot.
func adapt(ctx context.Context, used func() time.Duration, await func() bool) {
	for before, works := used(), true; works && pace.Sleep(ctx, time.Second); before = used() {
		if used()-before >= quietWork || Peers.Load() == 0 {
			continue
		}
		available.Store(int32(runtime.GOMAXPROCS(0)))
		runtime.GOMAXPROCS(1)
		for busy := false; works && !busy; {
			began, before := time.Now(), used()
			works = await()
			busy = 2*(used()-before) > time.Since(began) || Peers.Load() == 0
		}
		runtime.SetDefaultGOMAXPROCS()
	}
}
