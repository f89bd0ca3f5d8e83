package txpool

import "github.com/foxmq/foxmq/internal/consensus/event"

// Follower is implemented by a token's Owner that wants to trace its transaction. Its methods must not block.
type Follower interface {
	// Pooled is called when the transaction has entered the pool.
	Pooled()
	// Packed is called for each event that carries the transaction.
	Packed(event.ID)
}

// Packed tells the Followers of the last Fill which event was made from it. The same goroutine must call both methods.
func (p *Pool) Packed(id event.ID) {
	for _, f := range p.filled {
		f.Packed(id)
	}
	p.filled = nil
}
