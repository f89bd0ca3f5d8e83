package memory

import (
	"runtime"
	"runtime/metrics"
)

// Heap is what a Gauge measures. Tests replace it.
type Heap interface {
	Read() Reading
	// Collect collects garbage, and returns when that is done.
	Collect()
	// Leave tells the garbage collector how many bytes of the limit the operating system takes.
	Leave(bytes int64)
}

// Reading is the state of a Heap. Sizes are in bytes.
type Reading struct {
	Collections uint64
	Live        int64 // the objects that the last collection has found in use
	Objects     int64 // all objects, including garbage
	Stacks      int64
}

// GoHeap is the heap of this process.
type GoHeap struct{}

// Read implements Heap. It does not stop the world.
func (GoHeap) Read() Reading {
	samples := [...]metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
	}
	metrics.Read(samples[:])

	return Reading{
		Collections: samples[0].Value.Uint64(),
		Live:        int64(samples[1].Value.Uint64()),
		Objects:     int64(samples[2].Value.Uint64()),
		Stacks:      int64(samples[3].Value.Uint64()),
	}
}

// Collect implements Heap.
func (GoHeap) Collect() { runtime.GC() }

// Leave does nothing, since the collector's settings belong to the main program.
func (GoHeap) Leave(int64) {}
