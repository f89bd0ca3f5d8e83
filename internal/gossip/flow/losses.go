package flow

import "sync"

// Losses counts a connection's lost bytes so that the count never falls, as metrics and the rules of this
// package need. quic-go takes back a loss if the packet is acknowledged after all. It is safe for
// concurrent use.
type Losses struct {
	mu    sync.Mutex
	last  uint64 // quic-go's count at the last reading; guarded by mu
	total uint64 // guarded by mu
}

// Total reads quic-go's count, and returns the sum of its rises so far.
func (l *Losses) Total(read func() uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	count := read() // under the lock, or an older reading could follow a newer one
	l.total += count - min(count, l.last)
	l.last = count
	return l.total
}
