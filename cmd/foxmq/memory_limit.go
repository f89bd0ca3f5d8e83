package main

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// outsideGo is the least memory that is left for what Go's limit does not cover: the program's code,
// the buffers of gossip's socket, and files that are being written.
const outsideGo = 48 << 20

// withMemory returns a context that tells a node its memory. It also sets Go's memory limit, so that
// garbage is collected before the system kills the process. The setting is --max-memory.
func withMemory(ctx context.Context, setting int, log *zap.Logger) context.Context {
	fitAddressLimit(store.AddressSpace(), log)
	found := findMemory()
	limit := found
	if setting > 0 {
		limit = memory.Limit{Bytes: int64(setting), Source: memory.FromSetting}
	}
	if limit.Bytes == 0 {
		log.Warn("cannot tell how much memory this node has; set --max-memory")
		return ctx
	}
	if found.Bytes > 0 && limit.Bytes > found.Bytes {
		log.Warn("max-memory is more than this node has; it may be killed for lack of memory",
			zap.Int64("bytes", found.Bytes), zap.String("limit_from", found.Source))
	}

	heap := &limitedHeap{limit: goLimit(leastMemory(limit, found), log)}
	debug.SetMemoryLimit(heap.limit)

	level := zap.InfoLevel
	if limit.Source == memory.FromMachine { // nobody has set a limit
		level = zap.DebugLevel
	}
	log.Log(level, "memory limit set", zap.Int64("bytes", heap.limit),
		zap.Int64("memory", limit.Bytes), zap.String("limit_from", limit.Source))

	machine := platform.From(ctx)
	machine.Memory = limit
	machine.Heap = heap
	return platform.With(ctx, machine)
}

// firstGoLimit returns Go's memory limit from before withMemory has lowered it.
var firstGoLimit = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })

// findMemory returns the least of the container's or service's limit, Go's limit and the RAM.
func findMemory() memory.Limit {
	ofGo := memory.Limit{Bytes: debug.SetMemoryLimit(-1), Source: memory.FromGo}
	if os.Getenv("GOMEMLIMIT") == "" {
		ofGo.Source = memory.FromAddressSpace
		ofGo.Bytes = min(firstGoLimit(), math.MaxInt) // a 32-bit program cannot use all RAM
	}

	// After an error, as on a system without cgroups, these are 0.
	container, _ := memlimit.FromCgroup()
	ram, _ := memlimit.FromSystem()
	return leastMemory(
		memory.Limit{Bytes: int64(container), Source: memory.FromContainer},
		memory.Limit{Bytes: int64(ram), Source: memory.FromMachine},
		ofGo,
	)
}

// leastMemory returns the lowest of the limits that are known.
func leastMemory(limits ...memory.Limit) (least memory.Limit) {
	for _, l := range limits {
		known := l.Bytes > 0 && l.Bytes < math.MaxInt64
		if known && (least.Bytes == 0 || l.Bytes < least.Bytes) {
			least = l
		}
	}
	return least
}

// goLimit returns Go's memory limit for a process with that much memory.
func goLimit(l memory.Limit, log *zap.Logger) int64 {
	present := debug.SetMemoryLimit(-1)
	if os.Getenv("AUTOMEMLIMIT") != "" { // the operator has chosen a part of the container's limit
		chosen, err := memlimit.Set()
		if err == nil {
			return min(present, chosen)
		}
		log.Warn("ignoring AUTOMEMLIMIT", zap.Error(err))
	}

	if l.Source == memory.FromGo {
		return present
	}
	return min(present, l.Bytes-max(l.Bytes/10, min(outsideGo, l.Bytes/4)))
}

// limitedHeap is the heap of a process that runs nothing but one node.
type limitedHeap struct {
	memory.GoHeap
	limit int64 // Go's memory limit while the operating system takes nothing
	left  int64
}

// Leave implements memory.Heap. It changes the limit in steps of 4 MiB, since that stops the world.
func (h *limitedHeap) Leave(bytes int64) {
	bytes = min(bytes>>22<<22, h.limit/2)
	if bytes != h.left {
		h.left = bytes
		debug.SetMemoryLimit(h.limit - bytes)
	}
}

// sharedMemory returns the memory for each of several nodes on this machine, or 0 if each can find
// its own: Go's limit applies to each process separately.
func sharedMemory(found memory.Limit, nodes int) int64 {
	if found.Source != memory.FromContainer && found.Source != memory.FromMachine {
		return 0
	}
	return max(found.Bytes/int64(nodes), memory.Least)
}
