package bench

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the processor time used by the processes so far, without those that have ended.
// It reads their CPU clocks, because /proc counts in steps of 10 ms.
func CPUTime(pids ...int) (total time.Duration) {
	for _, pid := range pids {
		var used unix.Timespec
		if unix.ClockGettime(cpuClock(pid), &used) == nil {
			total += time.Duration(used.Nano())
		}
	}
	return total
}

// cpuClock returns the id of a process's CPU clock, as clock_getcpuclockid(3) does.
func cpuClock(pid int) int32 {
	const scheduler = 2 // CPUCLOCK_SCHED
	return ^int32(pid)<<3 | scheduler
}

// peakMemory adds up the largest resident size that each process has had, in bytes.
func peakMemory(pids ...int) (total uint64) {
	for _, pid := range pids {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // a process that has ended counts as 0
		_, rest, _ := strings.Cut(string(status), "\nVmHWM:")
		var kib uint64
		if _, err := fmt.Sscan(rest, &kib); err == nil {
			total += kib << 10
		}
	}
	return total
}
