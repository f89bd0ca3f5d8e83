package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

const knowsSuspensions = true

// suspended returns for how long the computer was suspended since its boot. If the thread is
// interrupted between the two readings, the result is too low.
func suspended() time.Duration {
	var total, awake unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &total) != nil {
		return 0
	}
	if unix.ClockGettime(unix.CLOCK_UPTIME_RAW, &awake) != nil {
		return 0
	}
	return time.Duration(total.Nano() - awake.Nano())
}
