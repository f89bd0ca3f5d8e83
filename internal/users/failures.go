package users

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// Each failed login adds forgiveAfter to its address's penalty time, which shrinks again as time
// passes. Once the penalty exceeds grace, the answers to failed logins are delayed, twice as long
// for each further failure.
const (
	forgiveAfter = time.Second
	grace        = 10 * forgiveAfter
	maxPenalty   = 60 * forgiveAfter
	firstDelay   = 100 * time.Millisecond
	maxDelay     = 4 * time.Second
)

// Limits on the waiting logins of one address, including delayed answers. The first applies while
// the address's answers are being delayed. The second applies otherwise, and is large because many
// devices may share an address.
const (
	maxWaitingSlowed     = 64
	maxWaitingPerAddress = maxQueued
)

// A waiting login is refused without a password check if maxFailuresWhileWaiting logins from its
// address have failed meanwhile. An address whose answers are not delayed yet could otherwise queue
// maxQueued logins, and have all those password guesses checked.
const maxFailuresWhileWaiting = 1024

// Limits for all addresses together: how many addresses with failed logins are remembered, and how
// many answers are delayed at a time.
const (
	maxOffenders = 1 << 16
	maxHeld      = 4096
)

// failures tracks the addresses of failed logins.
type failures struct {
	mu   sync.Mutex
	from map[netip.Addr]*offender // guarded by mu
	held int                      // delayed answers; guarded by mu
}

// offender is an address with failed logins. It is guarded by failures.mu.
type offender struct {
	forgiven time.Time // when its penalty will have run down to zero
	held     int       // delayed answers
	failed   int       // the total number of its failed logins
}

// count returns how many logins from the address have failed, as far as that is remembered.
func (f *failures) count(from netip.Addr) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if o := f.from[from]; o != nil {
		return o.failed
	}
	return 0
}

// allowance returns how many logins from the address may wait.
func (f *failures) allowance(from netip.Addr) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if o := f.from[from]; o != nil && (o.held > 0 || o.delay(time.Now()) > 0) {
		return maxWaitingSlowed - o.held
	}
	return maxWaitingPerAddress
}

// slow records a failure, and delays the answer if necessary, at most until ctx ends. It reports
// whether there was a delay.
func (f *failures) slow(ctx context.Context, from netip.Addr) bool {
	delay := f.record(from)
	if delay == 0 {
		return false
	}
	released := pace.NewSignal()

	// Release only after the full delay, so that hanging up does not allow an earlier next guess.
	time.AfterFunc(delay, func() {
		f.release(from)
		released.Raise()
	})
	pace.Await(ctx, released)
	return true
}

// record counts a failure and returns the delay of its answer. If that is not 0, the caller must
// call release afterwards.
func (f *failures) record(from netip.Addr) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	o := f.from[from]
	if o == nil {
		f.makeRoom(now)
		o = &offender{forgiven: now}
		f.from[from] = o
	}
	o.failed++
	penalty := max(0, o.forgiven.Sub(now)) + forgiveAfter
	o.forgiven = now.Add(min(penalty, maxPenalty))
	delay := o.delay(now)
	if delay == 0 || f.held >= maxHeld {
		return 0
	}
	f.held++
	o.held++
	return delay
}

func (o *offender) delay(now time.Time) time.Duration {
	excess := o.forgiven.Sub(now) - grace
	if excess <= 0 {
		return 0
	}
	return min(maxDelay, firstDelay<<min(10, (excess-1)/forgiveAfter))
}

func (f *failures) release(from netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held--
	f.from[from].held--
}

// makeRoom removes an address if the map is full. It prefers one whose penalty has run out, and
// never removes one with delayed answers.
func (f *failures) makeRoom(now time.Time) {
	looked := 0
	for addr, o := range f.from {
		if len(f.from) < maxOffenders {
			return
		}
		looked++
		if o.held == 0 && (o.forgiven.Before(now) || looked > forgetAmong) {
			delete(f.from, addr)
		}
	}
}
