package netio

import (
	"context"
	"runtime"
	"time"

	"github.com/foxmq/foxmq/internal/util/fair"
)

const (
	departureGap = 30 * time.Microsecond // the mean pause between two connections that end

	// A connection that has waited this long ends without a pause, which bounds the line.
	departureDelay = 2 * time.Second

	departureBatch = 32                    // so many connections end between two pauses
	crowdPause     = 20 * time.Millisecond // the pause while the line grows fast
)

// Departures paces the ending of connections. While Go's processors are busy, it polls the network
// only every 10 ms, and then only 128 sockets. So if a crowd that leaves kept them busy, other
// clients would wait until it is gone. It is safe for concurrent use.
type Departures struct {
	line  *fair.Semaphore // has one place, which guards count
	count int
}

// NewDepartures returns Departures with an empty line.
func NewDepartures() *Departures { return &Departures{line: fair.NewSemaphore(1, 1)} }

// Wait returns when a client's connection may end. Users and addresses take turns. Once ctx is
// done, there are no more pauses. Three claims that the client holds count as one more connection,
// up to a whole batch.
func (d *Departures) Wait(ctx context.Context, who fair.Key, claims int) {
	began := time.Now()

	// Cannot fail with this context.
	_ = d.line.Acquire(context.Background(), fair.Key{User: who.User, Address: who.Address}, 1)
	defer d.line.Release(1)
	d.count += 1 + claims/3
	if d.count < departureBatch || ctx.Err() != nil {
		return
	}
	d.count = 0
	runtime.Gosched() // the pause must follow the work of this batch
	if time.Since(began) < departureDelay {
		waiting := d.line.Waiting()
		time.Sleep(departureBatch * departureGap)
		if d.line.Waiting() > waiting+departureBatch/2 {
			time.Sleep(crowdPause) // more are closing, and their sockets come before other clients' in the poller
		}
	}
}
