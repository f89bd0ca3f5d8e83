package sim

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// history has the rounds decided in an epoch, and the earlier ones that are still valid in it.
type history struct {
	decided []consensus.Round // by whichever correct node was the first to decide
	digests []event.ID        // of the one log up to each round
	turns   [][]turn          // in it after each round
}

// turning is the checker's state for the transition between epochs.
type turning struct {
	number uint64           // of the present epoch
	domain event.Domain     // of it
	links  []epoch.Link     // to it
	base   *driver.Snapshot // with which it began; that of the first one is empty
	past   history          // of the epoch before, up to its end
	from   uint64           // what is decided after that round is new since all disks were lost
	forked map[int]bool     // correct members that have forgotten an event and made another with its number

	resumed bool // an event is ordered that was made since then
}

// digestAt returns that of the log up to a round, 0 being before the first.
func (h *history) digestAt(round uint64) event.ID {
	if round == 0 {
		return event.ID{}
	}
	return h.digests[round-1]
}

// historyOf returns the one of the epoch that a node is in.
func (c *checker) historyOf(h *host) *history {
	if h.number < c.number {
		return &c.past
	}
	return &c.history
}

// leftOut reports whether a node that the operators have given up reads its disk, with nobody connected. Its copy may end with events
// that it had written and not taken in, and so decide a round that nobody had. That is lost with all that only this node had.
func (c *checker) leftOut(h *host) bool {
	sealed := slices.ContainsFunc(c.links[h.number].Seals, func(s event.Stand) bool { return s.Creator == h.index })
	return !sealed && !slices.Contains(h.connected, true)
}

// extendPast appends such a round to the epoch before, so that the node's state can be checked. It has no effect for anybody else.
func (c *checker) extendPast(r *consensus.Round, digest event.ID) {
	past, after := &c.past, newState(c.w.sc.Members)
	if n := len(past.turns); n > 0 {
		after.turns = slices.Clone(past.turns[n-1])
	}
	after.apply(r, func(transaction) {})
	past.decided, past.digests, past.turns = append(past.decided, *r), append(past.digests, digest), append(past.turns, after.turns)
}

// forget records that of each member no event behind the one with this number is left.
func (c *checker) forget(known []uint64) {
	for creator, last := range known {
		chain := &c.chains[creator]
		*chain = (*chain)[:min(uint64(len(*chain)), last+1)]
	}
}

// recovered notes how far a node has come that has read its disk, after all disks were lost.
func (c *checker) recovered(h *host) {
	if c.w.lost && h.number == 0 {
		h.log.restored = max(h.log.restored, h.state.round)
	}
}

// branch records that a correct member has made an event with the number of another one. Where copies of disks are
// restored, some may, which are among the f then.
func (c *checker) branch(creator int, first event.ID, second *event.Event) {
	if c.w.lost && c.number == 0 {
		if c.forked == nil {
			c.forked = make(map[int]bool)
		}
		if c.forked[creator] = true; len(c.forked)+c.w.sc.liars() <= faults(c.w.sc.Members) {
			return
		}
	}
	c.fail(NoBranch, "node %d made %v and %v, both its number %d", creator, first, second.ID(), second.Seq)
}

// begin goes on with another epoch, which a node begins by this link.
func (c *checker) begin(h *host, l *epoch.Link, base *driver.Snapshot) {
	if c.number > h.number {
		if c.links[h.number].Next() != l.Next() || c.base.Anchor() != base.Anchor() {
			c.fail(OneEpoch, "node %d begins another one than others, after round %d", h.index, l.Round())
		}
		return
	}
	for i := range l.Seals {
		s := &l.Seals[i]
		if s.Creator >= c.w.sc.liars() && c.w.members[s.Creator].hosts[0].log.restored > l.Round() {
			c.fail(NothingLost, "the epoch ends with round %d, and node %d had applied more", l.Round(), s.Creator)
		}
	}
	c.past = c.history
	c.rewind(l.Round())
	c.number, c.links, c.base = h.number+1, append(slices.Clone(c.links), *l), base
	c.domain = l.Next()
	voters := c.skipTo(base)
	for i := range l.Seals {
		voters[l.Seals[i].Creator] = true
	}
}

// skipTo goes on after the round with which a graph begins, and returns who has voted on that.
func (c *checker) skipTo(base *driver.Snapshot) (voters map[int]bool) {
	for c.rounds() < base.Round { // there are none with these numbers
		c.decided = append(c.decided, consensus.Round{Number: c.rounds() + 1, Ancient: base.Round + 1})
		c.digests = append(c.digests, event.ID(c.domain))
		c.turns = append(c.turns, slices.Clone(c.truth.turns))
	}
	c.truth.round, c.last, c.from = base.Round, base.Time, base.Round
	c.verdicts[base.Round] = &verdict{anchor: base.Anchor(), voters: make(map[int]bool)} // the link certifies it
	return c.verdicts[base.Round].voters
}

// rewind takes back what was decided after a round, and what came of it.
func (c *checker) rewind(round uint64) {
	c.truth = c.w.newState()
	if round > 0 {
		c.truth.turns = slices.Clone(c.turns[round-1])
	}
	undone := c.truth.clone()
	for i := range c.decided[round:] {
		undone.apply(&c.decided[round:][i], func(tx transaction) {
			if tx.node >= c.w.sc.liars() {
				c.w.members[tx.node].hosts[0].source.calls[tx.client].effects--
			}
		})
	}
	c.decided, c.digests, c.turns = c.decided[:round:round], c.digests[:round:round], c.turns[:round:round]
	clear(c.strong)
	clear(c.fame)
	clear(c.chains)
	maps.DeleteFunc(c.verdicts, func(at uint64, _ *verdict) bool { return at > round })
}
