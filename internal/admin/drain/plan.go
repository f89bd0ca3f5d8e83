package drain

import (
	"math"
	"slices"
)

// Fractions of a node's limits. The gaps between them keep clients from being sent back and forth.
const (
	crowded = 0.9 // a node that uses this much of a limit sends clients away
	roomy   = 0.7 // a node that uses at most this much can take clients from others
	filled  = 0.8 // the other nodes together send a node only enough clients to reach this fraction
)

// Load is a node's report of how much room it has for clients.
type Load struct {
	Reference                   string // the address for the clients of the flags' listeners, or ""
	Ready                       bool
	Connections, MaxConnections int64
	QueuedBytes, MaxQueuedBytes int64

	// Tables has the node's [[listener]] tables by name. Releases up to 0.6.0 neither send nor read it.
	Tables map[string]Table `json:",omitempty"`

	node   int  // its number, by the connection that has brought the report
	silent bool // the node has not answered
}

// Table describes a listener that a [[listener]] table defines.
type Table struct {
	Kind                        string
	Reference                   string // the address at which clients reach the listener, or ""
	Local                       bool   // only programs on the node's machine can reach it
	Connections, MaxConnections int64  // the limit is 0 if there is none
}

// flagListeners stands for all listeners of the flags, where a table's name could stand. They share
// one reference.
const flagListeners = ""

// referring returns the names of the node's listeners that have a reference.
func (l *Load) referring() (names []string) {
	if l.Reference != "" {
		names = append(names, flagListeners)
	}
	for name, table := range l.Tables {
		if table.Reference != "" {
			names = append(names, name)
		}
	}
	return names
}

// use returns the used fraction of the limit that is nearest to being reached.
func (l *Load) use() float64 {
	return max(float64(l.Connections)/float64(max(l.MaxConnections, 1)),
		float64(l.QueuedBytes)/float64(max(l.MaxQueuedBytes, 1)))
}

// excess returns how many connections to close in a second: those above the fraction "crowded" of
// the connection limit, but at most a hundredth of all connections. Full outbound queues do not
// count, since a slow subscriber would be slow on any node.
func (l *Load) excess() int {
	return int(min(max(l.Connections-int64(crowded*float64(l.MaxConnections)), 0), max(l.Connections/100, 1)))
}

// readyOnes keeps the loads of the nodes that are ready, unless their numbers are impossible.
func readyOnes(loads []Load) []Load {
	return slices.DeleteFunc(loads, func(l Load) bool {
		return !l.Ready || l.Connections < 0 || l.Connections > math.MaxInt32
	})
}

// meanOf returns the mean number of connections. It rounds up, so that nodes which differ by one
// client do not pass it back and forth.
func meanOf(loads []Load) int64 {
	var sum int64
	for _, l := range loads {
		sum += l.Connections
	}
	n := int64(len(loads))
	return (sum + n - 1) / n
}
