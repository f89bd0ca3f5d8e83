package reference_test

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// ledger follows one node's decided rounds and checks what must hold of them, whatever the
// definitions say.
type ledger struct {
	graph   *graphtest.Graph
	last    int64 // time of the last transaction
	ancient uint64
	rounds  uint64
	ordered map[event.ID]*event.Event
	stale   map[event.ID]bool
	claims  map[event.ID][]*event.Event // by parent, the ordered events that claim it
	known   map[event.ID]*knownEvent    // every event inserted
}

// knownEvent is an inserted event.
type knownEvent struct {
	*event.Event
	had map[int]int64 // by member: the time of its first event that descends from this one
}

func newLedger(g *graphtest.Graph) *ledger {
	return &ledger{
		graph: g, ordered: map[event.ID]*event.Event{}, stale: map[event.ID]bool{},
		claims: map[event.ID][]*event.Event{}, known: map[event.ID]*knownEvent{},
	}
}

// know notes an inserted event.
func (l *ledger) know(ev *event.Event) {
	if l.known[ev.ID()] == nil {
		l.known[ev.ID()] = &knownEvent{ev, map[int]int64{}}
		l.noteHad(l.known[ev.ID()], ev)
	}
}

// noteHad notes that the creator of a descendant of x has x and its ancestors.
func (l *ledger) noteHad(x *knownEvent, descendant *event.Event) {
	if _, had := x.had[descendant.Creator]; had {
		return
	}
	x.had[descendant.Creator] = descendant.Time
	for _, claim := range x.Parents {
		if p := l.known[claim.ID]; p != nil && truly(x.Event, p.Event) {
			l.noteHad(p, descendant)
		}
	}
}

func (l *ledger) add(r consensus.Round) error {
	l.rounds++
	switch {
	case r.Number != l.rounds:
		return fmt.Errorf("rounds are decided in order: %d after %d", r.Number, l.rounds-1)
	case len(l.graph.Faulty) == 0 && len(r.Judges) < 2*l.graph.Members/3+1:
		return fmt.Errorf("≥ q judges a round without forks: round %d has %d", r.Number, len(r.Judges))
	case r.Ancient < l.ancient:
		return fmt.Errorf("the ancient threshold only rises: from %d to %d", l.ancient, r.Ancient)
	}
	l.ancient = r.Ancient
	creators := map[int]bool{}
	for _, j := range r.Judges {
		if c := l.known[j].Creator; creators[c] {
			return fmt.Errorf("one judge a creator: round %d has two of %d", r.Number, c)
		} else {
			creators[c] = true
		}
	}
	for _, o := range r.Events {
		if err := l.order(o); err != nil {
			return err
		}
	}
	for _, ev := range r.Stale {
		if l.ordered[ev.ID()] != nil || l.stale[ev.ID()] {
			return fmt.Errorf("a stale event is ordered nowhere: %s", ev.ID())
		}
		l.stale[ev.ID()] = true
	}
	if !l.graph.Sound() {
		return nil
	}
	return l.checkCorrectJudges(r)
}

// checkCorrectJudges checks that the round has enough correct judges, and that their times bound
// the medians.
func (l *ledger) checkCorrectJudges(r consensus.Round) error {
	var correct []int
	for _, id := range r.Judges {
		if m := l.known[id].Creator; !slices.Contains(l.graph.Faulty, m) {
			correct = append(correct, m)
		}
	}
	if len(correct) < graphtest.LeastCorrectJudges(l.graph.Members) {
		return fmt.Errorf("enough correct judges: round %d has %d", r.Number, len(correct))
	}

	mayLag := len(correct) <= event.Members(l.graph.Members).Faulty()
	for _, o := range r.Events {
		var times []int64
		for _, m := range correct {
			times = append(times, l.known[o.Event.ID()].had[m])
		}
		if o.Median > slices.Max(times) || o.Median < slices.Min(times) && !mayLag {
			return fmt.Errorf("correct times bound the median: %s has %d, they are %d", o.Event.ID(), o.Median, times)
		}
	}
	return nil
}

func (l *ledger) order(o consensus.Ordered) error {
	id := o.Event.ID()
	switch {
	case l.ordered[id] != nil:
		return fmt.Errorf("each event once: %s again", id)
	case l.stale[id]:
		return fmt.Errorf("a stale event is ordered nowhere: %s", id)
	case o.Time <= l.last:
		return fmt.Errorf("times strictly increase: %d after %d", o.Time, l.last)
	}
	for _, child := range l.claims[id] {
		if truly(child, o.Event) {
			return fmt.Errorf("parent before child: %s after %s", id, child.ID())
		}
	}
	l.last = o.Time + 1000*int64(max(0, o.Event.Transactions()-1))
	l.ordered[id] = o.Event
	for _, p := range o.Event.Parents {
		l.claims[p.ID] = append(l.claims[p.ID], o.Event)
	}
	return nil
}

// truly reports whether parent is what child claims it to be.
func truly(child, parent *event.Event) bool {
	for i, p := range child.Parents {
		if p.ID == parent.ID() && p.Creator == parent.Creator && p.Seq == parent.Seq &&
			p.BirthRound == parent.BirthRound {
			return child.Seq == 1 || i > 0 || child.Time > parent.Time
		}
	}
	return false
}
