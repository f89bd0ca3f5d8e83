package main

import (
	"math"
	"runtime/debug"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestTheHeapStaysWithinTheAddressSpace(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		space        uint64
		before, want int64
		warnings     int
	}{
		{math.MaxUint64, math.MaxInt64, math.MaxInt64, 0},
		{runtimeSpace + 6<<30, math.MaxInt64, 4 << 30, 0},
		{runtimeSpace + 6<<30, 1 << 30, 1 << 30, 0}, // the container's limit is lower
		{runtimeSpace + 768<<20, math.MaxInt64, 512 << 20, 1},
	} {
		core, logged := observer.New(zap.WarnLevel)
		debug.SetMemoryLimit(c.before)
		keepAddressLimit(c.space, zap.New(core))
		if got := debug.SetMemoryLimit(-1); got != c.want || logged.Len() != c.warnings {
			t.Errorf("%+v: limit %d, log %v", c, got, logged.All())
		}
	}
}
