package users

import (
	"runtime/metrics"
	"sync"
)

// Spare processors are earned by right passwords: with at least spareCredit they are used. A wrong password takes back what several
// right ones have earned, so guessing never gets them, and a fleet with a few misconfigured devices does.
const (
	spareCredit  = 8
	mostCredit   = 16
	wrongPenalty = 4
)

// processors decides how many password checks run at a time. Half of the processors are always theirs. The spare ones are
// added while the passwords are right and no other work waits.
type processors struct {
	always, spare int
	waiting       func() int // returns how many goroutines wait for a processor

	mu     sync.Mutex
	credit int // guarded by mu
}

func newProcessors(n int) *processors {
	p := &processors{always: max(1, n/2), waiting: runnable}
	if p.spare = n - p.always; p.spare > 1 {
		p.spare-- // one that is free answers connected clients at once
	}
	return p
}

// spareAfter notes the result of a check, and returns how many spare processors may be used now.
func (p *processors) spareAfter(right bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if right {
		p.credit = min(p.credit+1, mostCredit)
	} else {
		p.credit = max(p.credit-wrongPenalty, 0)
	}
	if p.credit < spareCredit || p.waiting() > p.always+p.spare {
		return 0
	}
	return p.spare
}

func runnable() int {
	sample := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
