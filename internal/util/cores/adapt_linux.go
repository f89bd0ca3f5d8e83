package cores

import (
	"context"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// Adapt lowers GOMAXPROCS to 1 whenever the process is quiet and has peers, until ctx ends, unless
// the variable of that name is set. Its timer counts processor time, so it notices a burst at once,
// and never wakes an idle process.
func Adapt(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") == "" {
		adapt(ctx, Used, workTimer(ctx))
	}
}

// workTimer returns a function that waits until the process has worked for 5 ms. It waits for a
// signal, since a blocking system call could keep the only processor for 20 ms.
func workTimer(ctx context.Context) (await func() bool) {
	expired := make(chan os.Signal, 1)
	signal.Notify(expired, unix.SIGVTALRM)
	context.AfterFunc(ctx, func() { expired <- nil })
	return func() bool {
		_, err := unix.Setitimer(unix.ItimerVirtual, unix.MakeItimerval(0, 5*time.Millisecond))
		return err == nil && <-expired != nil
	}
}

// Used returns the processor time that the process has used so far.
func Used() time.Duration {
	var r unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &r) // cannot fail with these arguments
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}
