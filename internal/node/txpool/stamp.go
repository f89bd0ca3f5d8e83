package txpool

import "github.com/foxmq/foxmq/internal/replica"

// Stamp makes Fill say in each payload which consensus time this node expects
// (replica/clock_stamp.go). The function returns 0 if it does not know, or the state machine would
// not understand. It is called with the pool locked.
func (p *Pool) Stamp(expected func() int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected = expected
}

// prepareStamp makes the stamp for the first transaction of a payload, and reserves its space. The
// caller holds mu.
func (p *Pool) prepareStamp(s *space) {
	if p.expected == nil || p.salts == nil || !p.fragments {
		return
	}
	if expected := p.expected(); expected > 0 {
		p.stamp = replica.AppendStamp(p.stamp, expected)
		s.limit -= len(p.stamp)
		s.enough -= len(p.stamp)
	}
}

// takeStamp returns the stamp, unless a transaction has it already. The caller holds mu.
func (p *Pool) takeStamp() []byte {
	stamp := p.stamp
	p.stamp = p.stamp[:0]
	return stamp
}
