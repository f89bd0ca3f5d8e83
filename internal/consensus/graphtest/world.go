package graphtest

import (
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Domain is the signature domain of all generated events.
var Domain = event.Domain{'t', 'e', 's', 't'}

// world is the simulated cluster that generates a graph. Time is counted in steps, and one member
// creates an event in each.
type world struct {
	plan
	rng   *rand.Rand
	step  int
	nodes []*node
	// observer is an additional node that creates no events. The order in which it inserts them is
	// the order of the graph.
	observer *node
	order    []*event.Event
}

// node is one member with the events that it knows.
type node struct {
	*Intake
	creator int
	tips    [][]*event.Event // by creator: the last event of each branch
	own     []*event.Event   // its events on all branches
	inbox   []delivery
	last    int64 // latest time of its clock, which never runs backwards
	skew    int64
	frozen  bool
	slow    bool
	faulty  bool
}

// delivery is an event in transit.
type delivery struct {
	at int // the step in which it arrives
	ev *event.Event
}

func newWorld(p plan, rng *rand.Rand, open Open) *world {
	w := &world{plan: p, rng: rng}
	common := open(p.members, p.coinPeriod, p.roundsKept)
	w.observer = w.newNode(-1, common)
	for i := range p.members {
		view := View(sharedView{common})
		if !p.commonView {
			view = open(p.members, p.coinPeriod, p.roundsKept)
		}
		n := w.newNode(i, view)
		n.skew = rng.Int64N(p.skew + 1)
		n.frozen = rng.Float64() < p.frozen
		w.nodes = append(w.nodes, n)
	}
	roles := rng.Perm(p.members)
	for i, m := range roles {
		w.nodes[m].faulty = i < p.faulty
		w.nodes[m].slow = i >= p.members-p.slow
	}
	return w
}

func (w *world) newNode(creator int, view View) *node {
	return &node{Intake: NewIntake(view), creator: creator, tips: make([][]*event.Event, w.members)}
}

func (w *world) run() {
	mute := w.rng.Perm(w.members)[:w.silent]
	for w.step = range w.events {
		who := w.rng.IntN(w.members)
		if w.lockstep {
			who = w.step % w.members
		}
		if !slices.Contains(mute, who) {
			n := w.nodes[who]
			n.receive(w.step)
			w.send(n, w.create(n))
		}
		w.order = append(w.order, w.observer.receive(w.step)...)
	}
	const end = 1 << 30
	w.order = append(w.order, w.observer.receive(end)...)
}

// send sends the event to all other nodes. Its creator has it at once.
func (w *world) send(from *node, ev *event.Event) {
	from.take(ev)
	wait := 0
	if from.slow && w.rng.IntN(4) > 0 {
		wait = w.rng.IntN(w.late + 1)
	}
	favoured := w.rng.IntN(2) // a faulty member shows a branch to one half of the others first
	for i, to := range append(w.nodes[:w.members:w.members], w.observer) {
		if to == from {
			continue
		}
		at := w.step + 1 + wait + w.rng.IntN(w.delay+1)
		if i%2 != from.creator%2 {
			at += w.far
		}
		if from.faulty && i%2 != favoured {
			at += w.rng.IntN(3 * w.members)
		}
		to.inbox = append(to.inbox, delivery{at, ev})
	}
}

// receive processes the events that have arrived, and returns those that were inserted.
func (n *node) receive(step int) (inserted []*event.Event) {
	rest := n.inbox[:0]
	for _, p := range n.inbox {
		if p.at > step {
			rest = append(rest, p)
			continue
		}
		inserted = append(inserted, n.take(p.ev)...)
	}
	n.inbox = rest
	return inserted
}

// take offers the event to the node's Intake, updates the node's tips, and returns the events that
// were inserted.
func (n *node) take(ev *event.Event) []*event.Event {
	inserted, _ := n.Offer(ev)
	for _, x := range inserted {
		tips := n.tips[x.Creator]
		if sp := x.SelfParent(); sp != nil {
			tips = slices.DeleteFunc(tips, func(t *event.Event) bool { return t.ID() == sp.ID })
		}
		n.tips[x.Creator] = append(tips, x)
	}
	return inserted
}

// sharedView is a view that ignores Insert, because another node fills it.
type sharedView struct{ View }

func (sharedView) Insert(*event.Event) []consensus.Round { return nil }
