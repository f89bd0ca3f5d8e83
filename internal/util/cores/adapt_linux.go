package cores

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Adapt lowers GOMAXPROCS to 1 whenever the process is quiet, unless the variable of that name is set. It returns some time after ctx ends.
// It sleeps on the clock of processor time, so it notices a burst at once without waking an idle process.
func Adapt(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") == "" {
		adapt(ctx, used, await)
	}
}

func used() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t) // without this clock, await fails too
	return time.Duration(t.Nano())
}

func await(used time.Duration) (err error) {
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.ClockNanosleep(unix.CLOCK_PROCESS_CPUTIME_ID, unix.TIMER_ABSTIME, new(unix.NsecToTimespec(int64(used))), nil)
	}
	return err
}
