// Package cores runs a process on one processor until work queues up. With more, Go's scheduler
// wakes another thread for nearly every goroutine that becomes ready, which takes a quarter of a
// node's processor time and delays its messages.
package cores

import (
	"context"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// A process needs more than one processor from these percentages of one processor's time. The same
// work takes longer while it has several.
const (
	busyOnOne     = 90
	busyOnSeveral = 100
)

// wanted is raised by WantAll.
var wanted = pace.NewSignal()

// available is the value of GOMAXPROCS before it was last lowered.
var available atomic.Int32

// WantAll gives the process all its processors for a second or two. It is for a need that processor
// time does not show: work that queues up in bursts, or that holds a processor while it waits.
func WantAll() { wanted.Raise() }

// Count returns how many processors the process has when it is busy. Use it in place of
// runtime.GOMAXPROCS(0).
func Count() int { return max(runtime.GOMAXPROCS(0), int(available.Load())) }

// load tells how busy the process is.
type load struct {
	used   func() time.Duration // returns the processor time so far
	wanted <-chan struct{}      // receives after WantAll

	// worked returns a channel that receives once the process has used some milliseconds more.
	worked func() <-chan os.Signal
}

// adapt sets GOMAXPROCS until ctx ends.
func (l load) adapt(ctx context.Context) {
	for l.awaitCalm(ctx) {
		available.Store(int32(runtime.GOMAXPROCS(0)))
		runtime.GOMAXPROCS(1)
		l.awaitBusy(ctx)
		runtime.SetDefaultGOMAXPROCS()
	}
}

// awaitCalm waits for a second in which one processor was enough. It returns false if ctx ends.
func (l load) awaitCalm(ctx context.Context) bool {
	for {
		percent := l.measure()
		if !pace.Sleep(ctx, time.Second) {
			return false
		}

		select {
		case <-l.wanted:
		default:
			if percent() < busyOnSeveral {
				return true
			}
		}
	}
}

// awaitBusy waits until one processor is not enough, or ctx ends.
func (l load) awaitBusy(ctx context.Context) {
	for {
		percent := l.measure()
		select {
		case <-ctx.Done():
			return
		case <-l.wanted:
			return
		case <-l.worked():
			if percent() >= busyOnOne {
				return
			}
		}
	}
}

// measure returns a function that tells what share of a processor the process has used since.
func (l load) measure() (percent func() float64) {
	began, before := time.Now(), l.used()
	return func() float64 { return 100 * (l.used() - before).Seconds() / time.Since(began).Seconds() }
}
