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
	Left uint64        `json:"left"`         // records of the checkpoint, or else rounds
	Lag  time.Duration `json:"lag"`          // how long ago the others passed its index, up to about the node timeout
}

func (n *Node) gap(p *driver.Status) Gap {
	verdict := n.verdict.Load()
	g := Gap{Lag: verdict.Lag}
	rounds := p.Reached - min(p.Reached, p.Pending)

	fetched := n.fetcher.progress.Load()
	var unread uint64
	if fetched != nil {
		unread = fetched.Total - min(fetched.Total, fetched.Done.Load())
	}

	switch {
	case fetched != nil && n.fetcher.fetching.Load():
		g.By, g.Left = ByCheckpoint, unread
	case fetched != nil && n.fetcher.readingLog.Load():
		g.By, g.Left = ByLog, max(rounds, unread)
	case p.State == driver.Behind, p.State == driver.Lost, p.State == driver.Observing && rounds > 0:
		g.By, g.Left = ByGossip, rounds
	}
	return g
}
