package drain

import (
	"slices"

	"github.com/foxmq/foxmq/internal/config"
)

// Shares of a node's limits. The gaps between them keep clients from being sent back and forth.
const (
	crowded = 0.9 // from here on a node sends clients away
	roomy   = 0.7 // up to here it is sent some
	filled  = 0.8 // and by all nodes together no more than fill it to here
)

// Load is what a node says of its room for clients.
type Load struct {
	Reference                   string // by which clients reach it; "": it takes no part
	Ready                       bool
	Connections, MaxConnections int64
	QueuedBytes, MaxQueuedBytes int64
}

// use returns the share that is used of the nearest limit.
func (l *Load) use() float64 {
	return max(float64(l.Connections)/float64(max(l.MaxConnections, 1)), float64(l.QueuedBytes)/float64(max(l.MaxQueuedBytes, 1)))
}

// excess returns how many connections to close in a second: of those that crowd the node, at most a hundredth of all. Full queues are
// no reason, since those who read them too slowly would do so anywhere.
func (l *Load) excess() int {
	return int(min(max(l.Connections-int64(crowded*float64(l.MaxConnections)), 0), max(l.Connections/100, 1)))
}

// target is a node that takes so many clients more until it is asked again.
type target struct {
	reference string
	room      int64
}

// targets takes turns among nodes.
type targets []target

// targetsOf returns those of the other nodes that have clearly more room than a crowded one.
func targetsOf(others []Load) (all targets) {
	for _, l := range others {
		if config.ValidReference(l.Reference) && l.Ready && l.use() <= roomy {
			room := int64(filled*float64(l.MaxConnections)) - l.Connections
			all = append(all, target{l.Reference, max(room/int64(len(others)), 1)})
		}
	}
	return all
}

// next returns where the next client goes, if there is room anywhere.
func (t *targets) next() (reference string, ok bool) {
	if len(*t) == 0 {
		return "", false
	}
	first := (*t)[0]
	*t = slices.Delete(*t, 0, 1)
	if first.room--; first.room > 0 {
		*t = append(*t, first)
	}
	return first.reference, true
}
