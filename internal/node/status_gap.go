package node

import (
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// The ways in which a node catches up.
const (
	ByGossip     = "gossip"
	ByLog        = "log"
	ByCheckpoint = "checkpoint"
)

// Gap says how far a node is behind the others.
type Gap struct {
	By   string        `json:"by,omitempty"` // how it catches up; empty: it need not
	Left uint64        `json:"left"`         // records of the checkpoint, or else transactions
	Lag  time.Duration `json:"lag"`          // how long ago the others passed its index, up to about the node timeout
}

// gap measures in transactions, since rounds differ too much in size to tell the time left. Only a node
// without reports of its peers, such as a newcomer, counts rounds.
func (n *Node) gap(p *driver.Status) Gap {
	verdict := n.verdict.Load()
	fetched := n.fetcher.progress.Load()
	var unread uint64
	if fetched != nil {
		unread = fetched.Total - min(fetched.Total, fetched.Done.Load())
	}

	left := verdict.Highest - min(verdict.Highest, n.Index())
	if verdict.Highest == 0 {
		left = max(unread, p.Reached-min(p.Reached, p.Pending))
	}

	// The driver does not know of events that are queued on a thin link, or wait to be applied.
	lags := p.State != driver.Active || int64(verdict.Lag) > readyPatience
	g := Gap{Lag: verdict.Lag}
	switch {
	case fetched != nil && n.fetcher.fetching.Load():
		g.By, g.Left = ByCheckpoint, unread
	case fetched != nil && n.fetcher.readingLog.Load():
		g.By, g.Left = ByLog, left
	case lags && left > 0:
		g.By, g.Left = ByGossip, left
	}
	return g
}
