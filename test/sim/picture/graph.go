// Package picture draws a hashgraph as SVG. It shows each event's round, its position in the order,
// and whether it is a witness or judge.
package picture

import (
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// graph holds the events that one node has inserted, with its engine's results for them.
type graph struct {
	ordered int // number of ordered events
	nodes   []*node
	byID    map[event.ID]*node
	columns [][]*node // the last event of each branch, by creator
}

// node is an event in the picture.
type node struct {
	event    *event.Event
	parents  []*node // the parents that it is linked to
	self     *node
	branch   int   // index of its branch among those of its creator
	level    int   // one more than the highest level of its parents; its row in the picture
	round    int64 // its round, which no longer changes once decided; consensus.NegInf if it has none
	witness  bool
	judge    bool
	stale    bool
	position int // position in the order, from 1; 0 if it is not ordered
}

// newGraph inserts the events into a new engine, in this order, and records its results.
func newGraph(events []*event.Event, cfg consensus.Config) *graph {
	g := &graph{byID: map[event.ID]*node{}, columns: make([][]*node, cfg.Members)}
	engine := consensus.New(cfg)
	for _, e := range events {
		if g.byID[e.ID()] != nil {
			continue
		}
		g.add(e)
		rounds := engine.Insert(e)
		for i := range rounds {
			g.decide(&rounds[i])
		}
		if len(rounds) > 0 {
			g.updateRounds(engine, g.nodes)
		} else {
			g.updateRounds(engine, g.nodes[len(g.nodes)-1:])
		}
	}
	return g
}

func (g *graph) add(e *event.Event) {
	n := &node{event: e, round: consensus.NegInf}
	for i := range e.Parents {
		claim := &e.Parents[i]
		p := g.byID[claim.ID]
		if p == nil || p.event.Creator != claim.Creator || p.event.Seq != claim.Seq {
			continue
		}
		n.parents = append(n.parents, p)
		n.level = max(n.level, p.level+1)
		if claim == e.SelfParent() {
			n.self = p
		}
	}
	g.nodes = append(g.nodes, n)
	g.byID[e.ID()] = n
	g.branch(n)
}

// branch assigns an event to the branch that ends with its creator's previous event, or, after a
// fork, to a new branch.
func (g *graph) branch(n *node) {
	ends := &g.columns[n.event.Creator]
	n.branch = slices.Index(*ends, n.self)
	if n.branch < 0 {
		n.branch, *ends = len(*ends), append(*ends, nil)
	}
	(*ends)[n.branch] = n
}

// decide records the judges, ordered events and stale events of a round.
func (g *graph) decide(r *consensus.Round) {
	for _, id := range r.Judges {
		g.byID[id].judge, g.byID[id].witness = true, true
		g.byID[id].round = int64(r.Number)
	}
	for _, o := range r.Events {
		g.ordered++
		g.byID[o.Event.ID()].position = g.ordered
	}
	for _, e := range r.Stale {
		g.byID[e.ID()].stale = true
	}
}

// updateRounds copies the rounds of the nodes from the engine. A node whose round is already
// decided keeps it, because the engine later forgets the rounds of such events.
func (g *graph) updateRounds(engine *consensus.Engine, nodes []*node) {
	for _, n := range nodes {
		decided := n.round > consensus.NegInf && n.round < int64(engine.Pending())
		if round := engine.RoundOf(n.event.ID()); !decided && round > consensus.NegInf {
			n.round, n.witness = round, engine.Witness(n.event.ID())
		}
	}
}

// within returns the nodes whose round is in the given range, and the nodes without a round at the
// same heights.
func (g *graph) within(from, to int64) []*node {
	low, high := math.MaxInt, -1
	for _, n := range g.nodes {
		if n.round >= from && n.round <= to {
			low, high = min(low, n.level), max(high, n.level)
		}
	}
	return slices.DeleteFunc(slices.Clone(g.nodes), func(n *node) bool {
		between := n.round == consensus.NegInf && n.level >= low && n.level <= high
		return !between && (n.round < from || n.round > to)
	})
}
