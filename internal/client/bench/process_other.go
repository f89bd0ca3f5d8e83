//go:build !linux

package bench

import "time"

// CPUTime returns 0: only Linux is supported.
func CPUTime(...int) time.Duration { return 0 }

// peakMemory returns 0: only Linux is supported.
func peakMemory(...int) uint64 { return 0 }
