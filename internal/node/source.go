package node

import "github.com/foxmq/foxmq/internal/apply"

// source is the pool for the driver. It is empty while the applier lags, and when the graph has ended.
type source struct{ node *Node }

// Waiting implements driver.Source.
func (s source) Waiting() bool {
	return s.node.backlog.Bytes() < apply.SoftBacklog && !s.node.ended() && s.node.pool.Waiting()
}

// Fill implements driver.Source.
func (s source) Fill(dst []byte, incarnation uint64, limit int) []byte {
	if s.node.backlog.Bytes() >= apply.SoftBacklog || s.node.ended() {
		return dst
	}
	return s.node.pool.Fill(dst, incarnation, limit)
}
