package node

import (
	"context"
	"time"
)

// sleep waits until something happens or something is due. It reports whether a checkpoint has been installed, which ends the
// loop.
func (l *loop) sleep(ctx context.Context) (installed bool) {
	l.setTimer()
	select {
	case <-ctx.Done():
	case <-l.node.wakes:
	case i := <-l.node.installs:
		return l.install(i)
	case <-l.timer.C:
		l.due = 0
	}
	return false
}

// retryDisk is the time until a failed write is repeated, in ns.
const retryDisk = int64(250 * time.Millisecond)

// setTimer sets the timer to the next time at which something is due.
func (l *loop) setTimer() {
	next := l.nextDue()
	if next == l.due {
		return
	}
	l.due = next
	if next == 0 {
		l.timer.Stop()
		return
	}
	l.timer.Reset(time.Duration(max(0, next-l.node.cfg.Now())))
}

// nextDue returns when something is due: a tick of the driver or the state machine, a check of absent peers, or a log line. 0 is never.
func (l *loop) nextDue() (next int64) {
	if l.stuck {
		return l.node.cfg.Now() + retryDisk
	}
	for _, at := range [...]int64{l.driver.NextTick(), l.nextTick(), l.absences.next(), l.founding.due} {
		if at != 0 && (next == 0 || at < next) {
			next = at
		}
	}
	return next
}
