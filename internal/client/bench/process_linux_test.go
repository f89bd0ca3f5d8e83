package bench

import (
	"bytes"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// noProcess is above the highest process id of Linux.
const noProcess = 1<<22 + 1

func TestCPUTimeIsTheProcessClock(t *testing.T) {
	own := func() time.Duration {
		var used unix.Timespec
		unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used)
		return time.Duration(used.Nano())
	}
	if before, got, after := own(), CPUTime(os.Getpid(), noProcess), own(); got < before || got > after {
		t.Errorf("got %v, want %v to %v", got, before, after)
	}
}

func TestPeakMemoryCountsBytes(t *testing.T) {
	used := bytes.Repeat([]byte{1}, 32<<20)
	if got := peakMemory(os.Getpid(), noProcess); got < 16<<20 || got > 16<<30 {
		t.Errorf("got %d bytes with %d in use", got, len(used))
	}
	runtime.KeepAlive(used)
}
