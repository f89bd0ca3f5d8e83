package unordered

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// maxRanked bounds the work for a message to a group. If that goes by client or topic, the state
// machine admits fewer subscribers, but a faulty node can announce more.
const maxRanked = 1024

// index holds the filters and the shared subscriptions of all nodes.
type index struct {
	filters topic.Trie[*entry, *node] // of other nodes
	own     topic.Trie[struct{}, struct{}]
	shared  topic.Trie[*group, struct{}]
	groups  map[string]*group // by $share/GROUP/FILTER
	lookups uint64

	// changes rises when an earlier result of lookUp may have become wrong.
	changes atomic.Uint64
}

// group has the connected subscribers of a shared subscription; at least one.
type group struct {
	filter  string // without $share/GROUP/
	spread  topic.Spread
	members []*entry
	next    int    // the member whose turn it is
	lookup  uint64 // the latest of index.lookups in which another node has picked a member
}

// pick names a shared subscription on another node.
type pick struct {
	route *route
	id    uint64
}

// targets says where a message goes.
type targets struct {
	routes []*route
	picks  []pick
	local  []*Subscription
	own    bool // this node has a subscriber
}

func (x *index) add(e *entry) {
	x.changes.Add(1)
	if !isShared(e.filter) {
		x.filters.Subscribe(e.filter, e, e.node)
		return
	}

	g := x.groups[e.filter]
	if g == nil {
		_, filter, _ := topic.Parse(e.filter)
		g = &group{filter: filter, spread: topic.SpreadOf(e.filter)}
		x.groups[e.filter] = g
		x.shared.Subscribe(g.filter, g, struct{}{})
	}
	e.group = g
	e.slot = len(g.members)
	e.hash = topic.RankHash(e.client)
	g.members = append(g.members, e)
}

// remove takes an entry out of the index, if it is there.
func (x *index) remove(e *entry) {
	x.changes.Add(1)
	if !isShared(e.filter) {
		x.filters.Unsubscribe(e.filter, e)
		return
	}

	g := e.group
	if g == nil {
		return
	}
	e.group = nil

	last := len(g.members) - 1
	g.members[e.slot] = g.members[last]
	g.members[e.slot].slot = e.slot
	g.members[last] = nil
	g.members = g.members[:last]

	if last == 0 {
		delete(x.groups, e.filter)
		x.shared.Unsubscribe(g.filter, g)
	}
}

// setOwn notes whether clients of this node have a filter that is not shared.
func (x *index) setOwn(filter string, subscribed bool) {
	x.changes.Add(1)
	if subscribed {
		x.own.Subscribe(filter, struct{}{}, struct{}{})
	} else {
		x.own.Unsubscribe(filter, struct{}{})
	}
}

// lookUp sets the targets of a client's message. Only nodes with a route have entries.
func (x *index) lookUp(to *targets, name, client string) {
	clear(to.local)
	*to = targets{routes: to.routes[:0], picks: to.picks[:0], local: to.local[:0]}

	x.lookups++
	include := func(_ *entry, n *node) {
		if n.lookup != x.lookups {
			n.lookup = x.lookups
			to.routes = append(to.routes, n.route)
		}
	}
	x.filters.Match(name, include)

	x.shared.Match(name, func(g *group, _ struct{}) {
		e := g.choose(name, client)
		if e.local != nil {
			to.local = append(to.local, e.local)
			return
		}
		include(e, e.node)
		to.picks = append(to.picks, pick{e.node.route, e.id})
	})

	to.own = len(to.local) > 0
	x.own.Match(name, func(_, _ struct{}) { to.own = true })
}

// choose returns the subscriber for a message. It ranks as the state machine does, so a key's
// ordered and unordered messages meet at one consumer.
func (g *group) choose(name, client string) *entry {
	if g.spread == topic.InTurns {
		return g.nextInTurn()
	}

	key := topic.RankHash(g.spread.Key(name, client))
	var best *entry
	var highest uint64
	for _, e := range g.members[:min(len(g.members), maxRanked)] {
		rank := topic.Rank(key, e.hash)
		if best == nil || best.full && !e.full || best.full == e.full && rank > highest {
			best, highest = e, rank
		}
	}
	return best
}

// nextInTurn returns the next subscriber that is not full, or else the next one.
func (g *group) nextInTurn() *entry {
	turn := g.next % len(g.members)
	for skipped := range min(len(g.members), maxRanked) {
		if i := (turn + skipped) % len(g.members); !g.members[i].full {
			turn = i
			break
		}
	}

	g.next = turn + 1
	return g.members[turn]
}
