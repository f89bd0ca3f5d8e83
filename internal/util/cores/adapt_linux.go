package cores

import (
	"context"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// workSlice is the processor time after which the process checks whether it needs more processors.
// A small checkpoint or garbage collection must not fill it, since those come every second.
const workSlice = 50 * time.Millisecond

// Adapt lowers GOMAXPROCS to 1 whenever that is enough, until ctx ends, unless the variable of that
// name is set. Its timer counts processor time, so it notices a burst soon, and never wakes an idle
// process.
func Adapt(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	if worked, err := workTimer(); err == nil {
		load{used: Used, wanted: wanted, worked: worked}.adapt(ctx)
	}
}

// workTimer returns a function for load.worked. It uses a signal, since a blocking system call
// could keep the only processor for 20 ms.
func workTimer() (start func() <-chan os.Signal, _ error) {
	expired := make(chan os.Signal, 1)
	signal.Notify(expired, unix.SIGVTALRM)
	set := func() error {
		_, err := unix.Setitimer(unix.ItimerVirtual, unix.MakeItimerval(0, workSlice))
		return err
	}

	return func() <-chan os.Signal {
		_ = set() // it has worked before
		select {
		case <-expired: // nobody has waited for the last timer
		default:
		}
		return expired
	}, set()
}

// Used returns the processor time that the process has used so far.
func Used() time.Duration {
	var r unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &r) // cannot fail with these arguments
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
