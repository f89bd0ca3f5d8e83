package txpool

import (
	crand "crypto/rand"
	"math/rand/v2"

	"github.com/foxmq/foxmq/internal/replica"
)

// Salt makes Fill add random bytes to each transaction from now on. The state machine must be at a level that has receipts.
func (p *Pool) Salt() {
	var seed [32]byte
	_, _ = crand.Read(seed[:]) // never fails
	p.mu.Lock()
	defer p.mu.Unlock()
	p.salts = rand.NewChaCha8(seed)
}

// appendSalt appends a transaction's salt, if it gets one. The caller holds mu.
func (p *Pool) appendSalt(dst []byte) []byte {
	if p.salts == nil {
		return dst
	}
	return replica.AppendSalt(dst, p.salts.Uint64(), p.salts.Uint64())
}
