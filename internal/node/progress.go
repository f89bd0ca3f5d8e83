package node

import (
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
)

// wait records since when a transaction has been the oldest in the pool.
type wait struct {
	number uint64
	since  int64
}

// waits returns for how long none of the transactions in the pool has been applied, in ns. The time counts from the first call
// that finds the oldest one, so that it does not depend on the loop, which may hang in a write.
func (n *Node) waits() int64 {
	w := n.waiting.Load()
	switch number, ok := n.pool.Oldest(); {
	case !ok:
		n.waiting.CompareAndSwap(w, nil)
	case w == nil || w.number != number:
		n.waiting.CompareAndSwap(w, &wait{number, n.cfg.Now()})
	default:
		return n.cfg.Now() - w.since
	}
	return 0
}

// lags returns for how long the node has been lagging, in ns.
func (n *Node) lags() int64 {
	if since := n.lagging.Load(); since != 0 {
		return n.cfg.Now() - since
	}
	return 0
}

// showProgress records since when the node makes no progress. It revokes the proof when the node does not take part, has been
// lagging for long, or when too many peers have begun to observe. The last condition counts only when it begins: peers report
// late that they take part again, and a new proof shows it sooner.
func (l *loop) showProgress(s *driver.Status) {
	n := l.node
	n.waits()
	if s.State != driver.Behind && n.backlog.Bytes() < applier.SoftBacklog {
		n.lagging.Store(0)
	} else if n.lagging.Load() == 0 {
		n.lagging.Store(n.cfg.Now())
	}
	few := n.taking(s) < n.quorum
	if !n.Quorum() || n.lags() > readyPatience || few && !l.few {
		n.proof.revoke()
	}
	l.few = few
}

// taking returns how many members say that they take part, this node included.
func (n *Node) taking(s *driver.Status) int {
	count := 1
	for _, p := range s.Peers {
		if p.Connected && !p.Observing {
			count++
		}
	}
	return count
}
