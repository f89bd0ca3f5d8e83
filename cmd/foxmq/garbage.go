package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// By default Go lets the heap grow to twice what is live, and keeps the garbage of a burst for minutes. Checkpoints add copies of all
// that has changed. So a node would hold three or four times what its limits count.
const (
	ampleGarbage = 384 << 20 // bytes of garbage that need no second thought
	leastPercent = 30        // of the live heap; less would make the collector run too often
	quietBytes   = 8 << 20   // a process that allocates less between two looks has time to collect
	garbageLook  = time.Second
)

// garbageWatch decides how much garbage the heap may have.
type garbageWatch struct {
	allocated uint64 // in all, at the last look
	released  uint64 // the same when memory was last returned to the system
}

// look returns the value for GOGC, and whether to return memory to the system now. That happens once after each burst.
func (w *garbageWatch) look(live, allocated uint64) (percent int, release bool) {
	quiet := allocated-w.allocated < quietBytes
	w.allocated = allocated
	if release = quiet && live > ampleGarbage && allocated-w.released > ampleGarbage; release {
		w.released = allocated
	}
	return int(min(max(100*ampleGarbage/max(live, 1), leastPercent), 100)), release
}

// limitGarbage keeps a large heap close to what is live, until ctx ends. It leaves a small heap alone, and any heap if GOGC is set.
func limitGarbage(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	var watch garbageWatch
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	for present := 100; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(garbageLook):
		}
		metrics.Read(samples)
		percent, release := watch.look(samples[0].Value.Uint64(), samples[1].Value.Uint64())
		if percent != present { // setting it stops the world
			present = percent
			debug.SetGCPercent(percent)
		}
		if release {
			debug.FreeOSMemory()
		}
	}
}
