package node

import "github.com/foxmq/foxmq/internal/node/applier"

// source gives the driver the pool's transactions. It appears empty while the applier lags, and after the graph has ended.
type source struct{ node *Node }

// slowPayload limits an event's payload while many changes wait for a checkpoint. Otherwise clients could change the state faster
// than the disk can write it, and each checkpoint would be larger than the last. The pool is fair, so clients that send little are
// not slowed.
const slowPayload = 2 << 10

// Waiting implements driver.Source.
func (s source) Waiting() bool {
	return s.node.backlog.Bytes() < applier.SoftBacklog && !s.node.ended() && s.node.pool.Waiting()
}

// Fill implements driver.Source.
func (s source) Fill(dst []byte, incarnation uint64, limit int) []byte {
	if s.node.backlog.Bytes() >= applier.SoftBacklog || s.node.ended() {
		return dst
	}
	if s.node.manyChanges.Load() {
		limit = min(limit, slowPayload)
	}
	return s.node.pool.Fill(dst, incarnation, limit)
}
