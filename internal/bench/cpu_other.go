//go:build !linux

package bench

import "time"

// cpuTime is not supported here.
func cpuTime([]int) time.Duration { return 0 }
