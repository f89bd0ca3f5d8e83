package sim

import (
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// order compares a round that a node has decided with the common log (the order that all correct
// nodes must agree on), or appends it if it is new.
func (c *checker) order(l *nodeRecord, r *consensus.Round) {
	if l.rounds == len(c.decided) {
		c.extend(r)
	}
	if l.rounds >= len(c.decided) {
		return
	}
	if want := c.decided[l.rounds]; !agree(*r, want) {
		c.fail(Agreement,
			"node %d decides round %d with judges %v and %d events, but others with judges %v and %d events",
			l.host.index, r.Number, r.Judges, len(r.Events), want.Judges, len(want.Events))
	}
	l.rounds++
	for _, e := range r.Stale {
		c.recordStale(l, e)
	}
}

// extend appends a round to the common log.
func (c *checker) extend(r *consensus.Round) {
	if r.Number != c.rounds()+1 {
		c.fail(RoundsInOrder, "round %d follows %d", r.Number, c.rounds())
		return
	}
	if before := c.ancientAfter(c.rounds()); r.Ancient < before {
		c.fail(AncientRises, "round %d lowers the ancient threshold from %d to %d", r.Number, before, r.Ancient)
	}
	if c.at > 0 && !c.w.ended {
		c.longest = max(c.longest, time.Duration(c.w.now-c.at))
	}
	c.at = c.w.now
	c.decided = append(c.decided, *r)
	correctJudges := c.judges(r)
	for i := range r.Events {
		c.orderEvent(r.Number, &r.Events[i], correctJudges)
	}
	c.takeEffect(r)
}

// agree reports whether two decided rounds are equal in everything on which nodes must agree.
func agree(a, b consensus.Round) bool {
	return a.Number == b.Number && a.Ancient == b.Ancient && slices.Equal(a.Judges, b.Judges) &&
		slices.EqualFunc(a.Events, b.Events, func(x, y consensus.Ordered) bool {
			return x.Event.ID() == y.Event.ID() && x.Time == y.Time && x.Median == y.Median
		})
}

// judges checks the judges of a round, and returns how many of them are of correct members.
func (c *checker) judges(r *consensus.Round) (correct int) {
	var creators []int
	for _, id := range r.Judges {
		f := c.events[id]
		if f == nil {
			c.fail(EnoughJudges, "round %d has a judge that no correct node has inserted", r.Number)
			return 0
		}
		if slices.Contains(creators, f.event.Creator) {
			c.fail(EnoughJudges, "round %d has two judges created by member %d", r.Number, f.event.Creator)
		}
		creators = append(creators, f.event.Creator)
		if f.event.Creator >= c.w.sc.liars() {
			correct++
		}
	}

	if correct < graphtest.LeastCorrectJudges(c.w.sc.Members) {
		c.fail(EnoughJudges, "round %d has only %d correct judges", r.Number, correct)
	}
	if (!c.forked || c.w.sc.liars() == 0) && len(creators) < quorum(c.w.sc.Members) {
		c.fail(EnoughJudges, "round %d has only %d judges, although no liar has forked", r.Number, len(creators))
	}
	return correct
}

// orderEvent checks an event that is added to the common log.
func (c *checker) orderEvent(round uint64, o *consensus.Ordered, correctJudges int) {
	f := c.events[o.Event.ID()]
	switch {
	case f == nil:
		c.fail(OrderedIsHeld, "round %d orders %v, which no correct node holds", round, o.Event.ID())
		return
	case f.ordered:
		c.fail(OrderedOnce, "round %d orders %v again", round, o.Event.ID())
	case f.stale:
		c.fail(StaleNotOrdered, "round %d orders the stale event %v", round, o.Event.ID())
	}
	f.ordered = true
	for _, p := range f.parents {
		if !p.ordered && p.event.BirthRound >= c.ancientAfter(round-1) {
			c.fail(ParentFirst, "round %d orders %v before its parent", round, o.Event.ID())
		}
	}
	if o.Time <= c.last {
		c.fail(TimesIncrease, "round %d: consensus time %d follows %d", round, o.Time, c.last)
	}
	if o.Time != max(o.Median, c.last+1000) {
		c.fail(TimeInRange, "round %d: time %d follows %d, but the median is %d", round, o.Time, c.last, o.Median)
	}
	c.timeInRange(f, o.Median, correctJudges)
	c.last = o.Time + int64(max(0, o.Event.Transactions()-1))*1000
	id := o.Event.ID()
	c.w.addToTrace('o', int(round), 0, id[:])
}

// ancientAfter returns the birth round below which events are ancient after a round of the
// common log.
func (c *checker) ancientAfter(round uint64) uint64 {
	if round == 0 {
		return 1
	}
	return c.decided[round-1].Ancient
}

// timeInRange checks that an event's median lies within the times at which correct nodes first
// created a descendant of it. With at most f correct judges it may be lower. The check is skipped
// if nodes may lose their own events, because such a node creates a first descendant again later.
func (c *checker) timeInRange(f *eventInfo, median int64, correctJudges int) {
	if c.w.sc.forgets() {
		return
	}
	lo, hi := int64(math.MaxInt64), int64(0)
	for _, a := range f.acked {
		if a >= 0 {
			lo, hi = min(lo, a), max(hi, a)
		}
	}
	if median > hi || median < lo && correctJudges > event.Members(c.w.sc.Members).Faulty() {
		c.fail(TimeInRange, "event %v has the median %d; correct nodes got it from %d to %d",
			f.event.ID(), median, lo, hi)
	}
}

func (c *checker) recordStale(l *nodeRecord, e *event.Event) {
	f := c.events[e.ID()]
	if f == nil {
		c.fail(StaleIsHeld, "node %d has a stale event that it never inserted", l.host.index)
		return
	}
	f.stale = true
	if f.ordered {
		c.fail(StaleNotOrdered, "node %d finds event %v stale, but it was ordered", l.host.index, e.ID())
	}
}

// rejoin resets the checker's record of a restarted node to the events on its disk. Some may be new
// to the checker, because the node crashed right after writing them.
func (c *checker) rejoin(h *host, f *diskEvents) {
	l, s := h.log, h.disk.snapshot()
	before := l.persisted
	l.persisted = make(map[event.ID]bool)
	l.rounds, l.own = int(s.Round), 0
	for _, e := range h.disk.all(f) {
		switch {
		case l.persisted[e.ID()]: // it is in the snapshot and in the log
		case e.BirthRound >= c.ancientAfter(s.Round) &&
			slices.ContainsFunc(s.Last, func(x *event.Event) bool { return x.ID() == e.ID() }):
			l.persisted[e.ID()] = false
		case !before[e.ID()]:
			c.persist(l, e)
			continue
		default:
			l.persisted[e.ID()] = true
		}
		if e.Creator == h.index {
			l.own = max(l.own, e.Seq)
		}
	}
	l.born = 0
}

// dropUnwritten drops the election results that a crashed node computed from events that it had not
// written. This only matters in a single-node cluster. In larger ones nothing is decided before
// other members have the events.
func (c *checker) dropUnwritten() {
	if c.w.sc.Members == 1 {
		clear(c.strong)
		clear(c.fame)
	}
}

// takeEffect applies the transactions of a round that is new to the common log, once for all nodes.
func (c *checker) takeEffect(r *consensus.Round) {
	c.common.apply(r, func(tx transaction) {
		if tx.node < c.w.sc.liars() {
			return
		}
		call := &c.w.members[tx.node].hosts[0].source.calls[tx.client]
		call.effects++
		if call.effects > call.tries {
			c.fail(EffectOnce, "transaction %d of node %d was submitted %d times and takes effect %d times", tx.client,
				tx.node, call.tries, call.effects)
		}
	})
	c.sequences = append(c.sequences, slices.Clone(c.common.sequences))
}

// effect records that a transaction took effect at a node.
func (c *checker) effect(h *host, tx transaction) {
	if tx.node >= c.w.sc.liars() && !c.w.ended && h.life == 0 {
		at := c.w.members[tx.node].hosts[0].source.calls[tx.client].at
		c.latency = append(c.latency, time.Duration(c.w.now-at))
	}
}

// applied checks the state of a node that has applied a round.
func (c *checker) applied(h *host) {
	if at := h.state.round; at > uint64(len(c.decided)) || !slices.Equal(h.state.sequences, c.sequences[at-1]) {
		c.fail(StateFollowsLog, "node %d has the wrong state after round %d", h.index, at)
	}
}
