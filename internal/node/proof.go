package node

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// proof records whether the cluster has ordered a transaction of this node since the node last joined. Being connected does not
// prove that, because peers may lack events or only observe. So the node submits a replica.Tick when it joins, and whenever a peer
// connects or disconnects. Once the tick is applied, so is everything that was ordered before it. An idle cluster with stable
// connections stays idle.
type proof struct {
	submitted atomic.Uint32 // count of ticks; at most one of them is not applied yet
	applied   atomic.Uint32
	revoked   atomic.Uint32 // the first this many ticks no longer count as proof
}

func (p *proof) holds() bool   { return p.applied.Load() > p.revoked.Load() }
func (p *proof) pending() bool { return p.submitted.Load() > p.applied.Load() }

// revoke discards the ticks submitted so far as proof.
func (p *proof) revoke() { p.revoked.Store(p.submitted.Load()) }

// prove submits a tick if a proof is due. If the pool is full it is submitted later.
func (l *loop) prove() {
	p := &l.node.proof
	due := l.peersChanged || !p.holds()
	if !l.node.cfg.Prove || !due || p.pending() || !l.node.active() || !l.node.Quorum() {
		return
	}
	p.submitted.Add(1)
	if l.node.pool.TrySubmit(fair.Key{}, &replica.Tick{}, replica.Token{Owner: l.node.shared, Kind: tokenProof}) != nil {
		p.submitted.Add(^uint32(0))
		return
	}
	l.peersChanged = false
}
