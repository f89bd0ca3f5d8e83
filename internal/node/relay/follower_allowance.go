package relay

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/node/txpool"
)

// Bounds on an allowance, in bytes. No pool has the larger amount in flight.
const firstAllowance, mostAllowance = 32 << 10, 1 << 30

// allowance bounds the bytes that a follower has sent and not applied yet. Each batch comes back in
// the feed, and members do not wait for a follower. So with a fast uplink, its own clients could have
// it declared dead with what they send before any lag shows.
//
// It doubles whenever all of it has come back without a lag, and a lag halves it.
//
// Concurrency: only the sender of batches uses it, except for usedUp.
type allowance struct {
	bytes  int
	trial  uint64 // the pool's next number when it was used up; 0: that has come back
	lagged bool   // during the trial

	usedUp atomic.Bool // the sender waits for results
}

// permits reports whether another batch may be sent.
func (a *allowance) permits(pool *txpool.Pool, lags bool) bool {
	a.usedUp.Store(true) // before the pool is read, so that no result goes unnoticed
	oldest, next := pool.Sent()

	a.lagged = a.lagged || lags
	if a.trial != 0 && oldest >= a.trial {
		a.endTrial()
	}

	if !pool.HasSent(a.bytes) {
		a.usedUp.Store(false)
		return true
	}
	if a.trial == 0 {
		a.trial = max(next, oldest+1) // the oldest may be on its way in parts
		a.lagged = lags
	}
	return false
}

func (a *allowance) endTrial() {
	a.trial = 0
	if a.lagged {
		a.bytes = max(a.bytes/2, firstAllowance)
	} else if a.bytes < mostAllowance {
		a.bytes *= 2
	}
}
