package drain

import (
	"maps"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
)

// target is a node that can take clients. Its field room is how many clients may be sent to it
// before its load is queried again.
type target struct {
	node   int
	room   int64
	routes map[string]*route // by the name of a table, or flagListeners
}

// route leads the clients of one listener to its counterpart on a target.
type route struct {
	reference string // "": the clients must find the node by themselves
	room      int64  // under the counterpart's own limit
}

// routesTo returns the routes from this node to another. A table's counterpart has its name and its
// kind: any other listener might lack TLS, or give other rights.
func routesTo(own, other *Load) map[string]*route {
	routes := map[string]*route{flagListeners: {validOrNone(other.Reference), math.MaxInt64}}
	for name, from := range own.Tables {
		to, exists := other.Tables[name]
		if !exists || to.Kind != from.Kind {
			continue
		}

		// A client that is bound to its machine finds no other node by itself. Nor does it by a
		// reference such as localhost, which all nodes have.
		reference := validOrNone(to.Reference)
		if (from.Local || to.Local) && (reference == "" || reference == from.Reference) {
			continue
		}
		if room := to.room(); room > 0 {
			routes[name] = &route{reference, room}
		}
	}
	return routes
}

func validOrNone(reference string) string {
	if !config.ValidReference(reference) {
		return ""
	}
	return reference
}

// room returns how many more clients the other nodes together may send to the listener. It rounds
// up, or a listener for one client would get none.
func (t *Table) room() int64 {
	if t.MaxConnections <= 0 {
		return math.MaxInt64
	}
	return int64(math.Ceil(filled*float64(t.MaxConnections))) - t.Connections
}

// targets has the nodes that can take this node's clients. They are used round-robin.
type targets struct {
	tables map[string]Table // those of this node
	nodes  []target
}

// targetsOf returns the other nodes that are ready and have enough room, with the routes that have
// a reference. Unless this node is drained, its own listener needs a reference too.
func targetsOf(own *Load, others []Load, isDrained bool) targets {
	all := targets{tables: own.Tables}
	offloading := own.referring()
	share := func(room int64) int64 { return max(room/int64(len(others)), 1) }

	for _, l := range others {
		if !l.Ready || l.use() > roomy {
			continue
		}

		routes := routesTo(own, &l)
		maps.DeleteFunc(routes, func(name string, r *route) bool {
			return r.reference == "" || !isDrained && !slices.Contains(offloading, name)
		})
		for _, r := range routes {
			r.room = share(r.room)
		}

		if len(routes) > 0 {
			room := int64(filled*float64(l.MaxConnections)) - l.Connections
			all.nodes = append(all.nodes, target{l.node, share(room), routes})
		}
	}
	return all
}

// targetsBelow returns the nodes that can take clients until they have the mean number, and their
// total room. Nodes without a reference count too, since clients may know them.
func targetsBelow(mean int64, own *Load, others []Load) (all targets, total int64) {
	all.tables = own.Tables
	for _, l := range others {
		room := min(mean, int64(filled*float64(l.MaxConnections))) - l.Connections
		if room <= 0 || l.use() >= filled {
			continue
		}

		all.nodes = append(all.nodes, target{l.node, room, routesTo(own, &l)})
		total += room
	}
	return all, total
}

// routeName returns the key of the routes that a client may take.
func (t *targets) routeName(c broker.Candidate) string {
	if _, isTable := t.tables[c.Listener]; isTable {
		return c.Listener
	}
	return flagListeners
}

// find returns the index of the first node that may serve a client and has room for it, or -1.
func (t *targets) find(c broker.Candidate) int {
	name := t.routeName(c)
	return slices.IndexFunc(t.nodes, func(to target) bool { return to.routes[name] != nil && c.Serves(to.node) })
}

// next returns where a client goes, if a node can take it. It implements broker.Redirect.
func (t *targets) next(c broker.Candidate) (reference string, ok bool) {
	i := t.find(c)
	if i < 0 {
		return "", false
	}
	to := t.nodes[i]

	name := t.routeName(c)
	taken := to.routes[name]
	taken.room--
	if taken.room == 0 {
		delete(to.routes, name)
	}

	t.nodes = slices.Delete(t.nodes, i, i+1)
	to.room--
	if to.room > 0 {
		t.nodes = append(t.nodes, to)
	}
	return taken.reference, true
}
