package sim

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// rejoin resets what the checker knows about a node's log to what is on its disk. The node may not have sent all of that.
func (c *checker) rejoin(h *host, f *found) {
	l, s := h.log, h.disk.snapshot()
	before := l.persisted
	l.persisted = make(map[event.ID]bool)
	l.rounds, l.digest, l.ancient, l.own = 0, event.ID{}, 0, 0
	if s.Round > 0 {
		l.rounds = int(s.Round)
		one := c.historyOf(h)
		l.digest, l.ancient = one.digests[s.Round-1], one.decided[s.Round-1].Ancient
	}
	for _, e := range h.disk.all(f) {
		switch {
		case l.persisted[e.ID()]: // it is in the snapshot and in the log
		case e.BirthRound >= max(1, l.ancient) && slices.ContainsFunc(s.Last, func(x *event.Event) bool { return x.ID() == e.ID() }):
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

// unlearn drops what only this node found, with events that it made and did not write before the crash. This can only happen in
// a cluster of one. In others nothing is decided before other members have the events.
func (c *checker) unlearn() {
	if c.w.sc.Members == 1 {
		clear(c.strong)
		clear(c.fame)
	}
}

// takeEffect applies the transactions of a round that is new to the common log, once for all nodes.
func (c *checker) takeEffect(r *consensus.Round) {
	before := c.truth.level
	c.truth.apply(r, func(tx transaction) {
		if tx.node < c.w.sc.liars() {
			return
		}
		call := &c.w.members[tx.node].hosts[0].source.calls[tx.client]
		if call.effects++; call.effects > call.tries {
			c.fail(EffectOnce, "transaction %d of node %d was submitted %d times and takes effect %d times", tx.client,
				tx.node, call.tries, call.effects)
		}
	})
	if c.truth.level > before {
		c.followed()
	}
	c.turns = append(c.turns, slices.Clone(c.truth.turns))
	if c.oneList(); c.truth.ended && c.w.next == nil {
		c.w.succeed()
	}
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
	one := c.historyOf(h)
	if at := h.state.round; at > uint64(len(one.decided)) || !slices.Equal(h.state.turns, one.turns[at-1]) {
		invariant := StateFollowsLog
		if h.state.decided() || c.w.before != nil {
			invariant = OneStream
		}
		c.fail(invariant, "node %d after round %d", h.index, at)
	}
}
