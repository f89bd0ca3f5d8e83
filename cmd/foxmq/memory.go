package main

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/store"
)

const (
	// runtimeSpace is the address space that Go's runtime and the program take before there is a heap, on 64-bit Linux.
	runtimeSpace = 1200 << 20
	// ampleSpace has room for that, and for full queues at the default settings.
	ampleSpace = 4 << 30
)

// keepMemoryLimit sets Go's memory limit from that of the container or service, so that garbage is collected before the process is
// killed. GOMEMLIMIT overrides it.
func keepMemoryLimit(log *zap.Logger) {
	switch limit, err := memlimit.Set(); {
	case err != nil: // there are no control groups
		log.Debug("no memory limit found", zap.Error(err))
	case limit < math.MaxInt64:
		log.Info("memory limit set", zap.Int64("bytes", limit))
	}
	keepAddressLimit(store.AddressSpace(), log)
}

// keepAddressLimit does the same for a limit of address space. It warns of a small one, because Go's runtime ends a process that
// reaches it with nothing but "out of memory".
func keepAddressLimit(space uint64, log *zap.Logger) {
	if space < ampleSpace {
		log.Warn("address space is limited; under load the node may end with \"out of memory\"", zap.Uint64("bytes", space),
			zap.String("hint", "raise ulimit -v or LimitAS= to 4 GiB or more, or limit memory instead, as MemoryMax= does"))
	}
	if space > runtimeSpace && space < math.MaxInt64 && os.Getenv("GOMEMLIMIT") == "" {
		heap := int64(space-runtimeSpace) / 3 * 2 // the rest is for the state file, and for gaps in the heap
		debug.SetMemoryLimit(min(heap, debug.SetMemoryLimit(-1)))
	}
}
