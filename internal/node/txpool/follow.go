package txpool

import "github.com/foxmq/foxmq/internal/consensus/event"

// Follower is a token's Owner that wants to know how far its transaction has come. Its methods must not block.
type Follower interface {
	// Pooled is called when the transaction has found room.
	Pooled()
	// Packed is called with each event that carries it.
	Packed(event.ID)
}

// Packed names the event that was made of the last Fill. The same goroutine must call both.
func (p *Pool) Packed(id event.ID) {
	for _, f := range p.filled {
		f.Packed(id)
	}
	p.filled = nil
}
