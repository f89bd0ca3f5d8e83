//go:build !linux

package bench

import "time"

// CPUTime is not supported here.
func CPUTime(...int) time.Duration { return 0 }

// peakMemory is not supported here.
func peakMemory(...int) uint64 { return 0 }
