package txpool

import "time"

// FillBatch is Fill for a follower: it returns the entries of its next batch, which may be none. No
// Tracer is told, since a follower does not know which event will carry them.
func (p *Pool) FillBatch(incarnation uint64, limit int) []byte {
	entries := p.Fill(nil, incarnation, limit)
	p.filled = nil
	return entries
}

// HasSent reports whether at least so many bytes of commands are in batches, and not applied yet.
func (p *Pool) HasSent(bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	sent := p.parts.sent - p.parts.collected
	for i := 0; i < p.next && sent < bytes; i++ {
		sent += len(p.flying.At(i).command)
	}
	return sent >= bytes
}

// Sent returns the numbers of the oldest transaction that is not applied, and of the next to be sent.
func (p *Pool) Sent() (oldest, next uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.first, p.first + uint64(p.next)
}

// Flight tells a follower how well its batches are carried.
type Flight struct {
	Pending    bool          // the pool has transactions that do not linger
	OverBudget bool          // the pool waits for its budget, and not for the carrier
	Oldest     uint64        // see Pool.Oldest
	Age        time.Duration // how long ago the oldest transaction in flight was submitted, or ceased to linger
}

// Flight returns the state of the transactions in flight.
func (p *Pool) Flight() Flight {
	p.mu.Lock()
	defer p.mu.Unlock()

	f := Flight{
		Pending:    p.pending(),
		OverBudget: p.budget.exceeded,
		Oldest:     p.first + p.parts.applied,
	}
	if p.flying.Len() > 0 {
		f.Age = time.Since(p.start) - p.flying.First().due
	}
	return f
}
