package unordered

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Stats describes a mesh. The counts are of messages since the node started, unless they say otherwise.
type Stats struct {
	Sent          uint64 `json:"sent"`           // of this node's clients, once for each link
	Received      uint64 `json:"received"`       // from other nodes, and passed to the broker
	Forwarded     uint64 `json:"forwarded"`      // for other nodes, once for each link
	SentBytes     uint64 `json:"sent_bytes"`     // of all frames, with announcements
	ReceivedBytes uint64 `json:"received_bytes"` // likewise

	Dropped   uint64 `json:"dropped"`   // a link was too slow, or ended
	Expired   uint64 `json:"expired"`   // they arrived after their expiry interval
	Stale     uint64 `json:"stale"`     // repeated, overtaken, old, not listed, or for another node or incarnation
	Invalid   uint64 `json:"invalid"`   // malformed, or with a wrong signature
	Forbidden uint64 `json:"forbidden"` // by trust.toml, or from a node that is not in the cluster

	LastDrop string `json:"last_drop,omitempty"` // the publisher and link of a queue's latest drop

	Paused time.Duration `json:"paused"` // total time that publishers have waited for links

	Links       int  `json:"links"`
	QueuedBytes int  `json:"queued_bytes"`
	Filters     int  `json:"filters"`     // the different filters of this node's clients, without shared ones
	Everything  bool `json:"everything"`  // they are too many, so this node asks for all messages
	Unannounced int  `json:"unannounced"` // shared subscriptions beyond a bound, of this node or omitted by it
}

// drop says whose messages a link's queue has dropped.
type drop struct {
	from *source
	node int // at the other end of the link
}

func (d *drop) String() string {
	if d == nil {
		return ""
	}
	return fmt.Sprintf("from %s to node %d", d.from.name, d.node)
}

type counters struct {
	sent, received, forwarded, sentBytes, receivedBytes atomic.Uint64
	dropped, expired, stale, invalid, forbidden         atomic.Uint64

	paused   atomic.Int64
	lastDrop atomic.Pointer[drop]
}

// Stats returns the present counts.
func (m *Mesh) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()

	c := &m.counters
	return Stats{
		Sent:          c.sent.Load(),
		Received:      c.received.Load(),
		Forwarded:     c.forwarded.Load(),
		SentBytes:     c.sentBytes.Load(),
		ReceivedBytes: c.receivedBytes.Load(),
		Dropped:       c.dropped.Load(),
		Expired:       c.expired.Load(),
		Stale:         c.stale.Load(),
		Invalid:       c.invalid.Load(),
		Forbidden:     c.forbidden.Load(),
		LastDrop:      c.lastDrop.Load().String(),
		Paused:        time.Duration(c.paused.Load()),
		Links:         len(m.links),
		QueuedBytes:   int(m.queued.Load()),
		Filters:       len(m.own.filters),
		Everything:    m.own.everything != nil,
		Unannounced:   m.unannounced(),
	}
}
