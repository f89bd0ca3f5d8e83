package users

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// Delays after failed logins from an address. Each failure counts for forgiveAfter. Beyond grace, answers are delayed,
// twice as long for each further failure.
const (
	forgiveAfter = time.Second
	grace        = 10 * forgiveAfter
	mostWeight   = 60 * forgiveAfter
	firstDelay   = 100 * time.Millisecond
	mostDelay    = 4 * time.Second
)

// How many logins may wait from one address, including delayed answers: from a slowed address, and from any other. A whole
// fleet may share an address.
const (
	mostSlowed = 64
	mostInLine = maxInside
)

// mostFailedAhead is after how many failures from its address a login that has waited meanwhile is refused unchecked. An address
// that is not slowed yet may fill the queue, which must not earn it as many guesses.
const mostFailedAhead = 1024

// Limits over all addresses: how many are remembered for failures, and how many answers are delayed.
const (
	offendersMax = 1 << 16
	heldMax      = 4096
)

// failures tracks the addresses of failed logins.
type failures struct {
	mu   sync.Mutex
	from map[netip.Addr]*offender // guarded by mu
	held int                      // delayed answers; guarded by mu
}

// offender is an address with failed logins. It is guarded by the mu of failures.
type offender struct {
	forgiven time.Time // when its failures no longer count
	held     int       // delayed answers
	failed   int       // all its failures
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
		return mostSlowed - o.held
	}
	return mostInLine
}

// slow records a failure, and delays the answer if necessary, at most until ctx ends. It reports whether it did.
func (f *failures) slow(ctx context.Context, from netip.Addr) bool {
	delay := f.note(from)
	if delay == 0 {
		return false
	}
	over := make(chan struct{})
	time.AfterFunc(delay, func() { // also if ctx ends first: hanging up must not make room for the next guess
		f.release(from)
		close(over)
	})
	select {
	case <-over:
	case <-ctx.Done():
	}
	return true
}

// note returns the delay of the answer; if it is not 0, the answer counts as held until released.
func (f *failures) note(from netip.Addr) time.Duration {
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
	if o.forgiven.Before(now) {
		o.forgiven = now
	}
	if o.forgiven = o.forgiven.Add(forgiveAfter); o.forgiven.Sub(now) > mostWeight {
		o.forgiven = now.Add(mostWeight)
	}
	delay := o.delay(now)
	if delay == 0 || f.held >= heldMax {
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
	return min(mostDelay, firstDelay<<min(10, (excess-1)/forgiveAfter))
}

func (f *failures) release(from netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held--
	f.from[from].held--
}

// makeRoom removes an address, if necessary: a forgiven one among a few, or else any without delayed answers.
func (f *failures) makeRoom(now time.Time) {
	looked := 0
	for addr, o := range f.from {
		if len(f.from) < offendersMax {
			return
		}
		if looked++; o.held == 0 && (o.forgiven.Before(now) || looked > forgetAmong) {
			delete(f.from, addr)
		}
	}
}
