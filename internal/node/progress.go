package node

import (
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
)

// oldestTransaction records since when a transaction has been the oldest in the pool.
type oldestTransaction struct {
	number uint64
	since  int64
}

// oldestWait returns how long the oldest transaction in the pool has been the oldest, in ns. The time counts from the first call that
// sees that transaction, so it does not depend on the loop, which may hang in a write.
func (n *Node) oldestWait() int64 {
	w := n.waiting.Load()
	switch number, ok := n.pool.Oldest(); {
	case !ok:
		n.waiting.CompareAndSwap(w, nil)
	case w == nil || w.number != number:
		n.waiting.CompareAndSwap(w, &oldestTransaction{number, n.cfg.Now()})
	default:
		return n.cfg.Now() - w.since
	}
	return 0
}

// lagTime returns for how long the node has been lagging, in ns.
func (n *Node) lagTime() int64 {
	if since := n.lagging.Load(); since != 0 {
		return n.cfg.Now() - since
	}
	return 0
}

// trackProgress records since when the node has made no progress. It revokes the proof if the node has no quorum, has lagged for
// long, or too many peers have just begun to only observe. The last condition counts only at its start: peers report late that they
// take part again, and a new proof shows that sooner.
func (l *loop) trackProgress(s *driver.Status) {
	n := l.node
	n.oldestWait()
	if s.State != driver.Behind && n.backlog.Bytes() < applier.SoftBacklog {
		n.lagging.Store(0)
	} else if n.lagging.Load() == 0 {
		n.lagging.Store(n.cfg.Now())
	}
	few := n.activeMembers(s) < n.quorum
	if !n.Quorum() || n.lagTime() > readyPatience || few && !l.tooFewActive {
		n.proof.revoke()
	}
	l.tooFewActive = few
}

// activeMembers returns how many members say that they take part, this node included.
func (n *Node) activeMembers(s *driver.Status) int {
	count := 1
	for _, p := range s.Peers {
		if p.Connected && !p.Observing {
			count++
		}
	}
	return count
}
