package sim

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// history has the rounds decided in an epoch, and those of earlier epochs that it builds on.
type history struct {
	decided   []consensus.Round // each round, as the first correct node decided it
	digests   []event.ID        // hash of the common log up to each round
	sequences [][]sequence      // the state after each round
}

// epochCheck is the checker's state for the transition between epochs.
type epochCheck struct {
	number uint64           // number of the current epoch
	domain event.Domain     // its domain
	links  []epoch.Link     // proofs of the epoch changes that lead to it
	base   *driver.Snapshot // the snapshot with which it began; empty for the first epoch
	past   history          // history of the previous epoch
	from   uint64           // rounds after this one were decided after all disks were lost
	forked map[int]bool     // correct members that lost an event and reused its sequence number

	resumed bool // an event that was created after all disks were lost has been ordered
}

// digestAt returns the hash of the log up to a round, or zero for round 0.
func (h *history) digestAt(round uint64) event.ID {
	if round == 0 {
		return event.ID{}
	}
	return h.digests[round-1]
}

// historyOf returns the history of the epoch that a node is in.
func (c *checker) historyOf(h *host) *history {
	if h.number < c.number {
		return &c.past
	}
	return &c.history
}

// leftOut reports whether the others have recovered without this node, and it is replaying its disk without any connection. Its disk copy
// may end with events that it had written but not inserted, and these may decide a round that no other node has. That round is lost, like
// all other data that only this node had.
func (c *checker) leftOut(h *host) bool {
	sealed := slices.ContainsFunc(c.links[h.number].Seals, func(s event.RecoveryReport) bool { return s.Creator == h.index })
	return !sealed && !slices.Contains(h.connected, true)
}

// extendPast appends a round to the previous epoch's history. Only a node that missed the recovery (see leftOut) has decided that round; it
// is recorded so that the node's state can be checked. Other nodes are not affected.
func (c *checker) extendPast(r *consensus.Round, digest event.ID) {
	past, after := &c.past, newState(c.w.sc.Members)
	if n := len(past.sequences); n > 0 {
		after.sequences = slices.Clone(past.sequences[n-1])
	}
	after.apply(r, func(transaction) {})
	past.decided, past.digests, past.sequences = append(past.decided, *r), append(past.digests, digest), append(past.sequences, after.sequences)
}

// forget drops each member's events after the sequence number known[member], because no disk has them any more.
func (c *checker) forget(known []uint64) {
	for creator, last := range known {
		chain := &c.chains[creator]
		*chain = (*chain)[:min(uint64(len(*chain)), last+1)]
	}
}

// recovered records the round that a node has applied from its disk copy, after all disks were lost.
func (c *checker) recovered(h *host) {
	if c.w.lost && h.number == 0 {
		h.log.restored = max(h.log.restored, h.state.round)
	}
}

// recordFork records that a correct member has reused a sequence number. That violates an invariant, except after a restore from
// copies, where such members count among the f faulty ones.
func (c *checker) recordFork(creator int, first event.ID, second *event.Event) {
	if c.w.lost && c.number == 0 {
		if c.forked == nil {
			c.forked = make(map[int]bool)
		}
		if c.forked[creator] = true; len(c.forked)+c.w.sc.liars() <= faults(c.w.sc.Members) {
			return
		}
	}
	c.fail(NoBranch, "node %d created events %v and %v, both with sequence number %d", creator, first, second.ID(), second.Seq)
}

// beginEpoch moves the checker to the epoch that a node begins with this link (the signed proof of the epoch change). If another node
// began first, both epochs must be the same.
func (c *checker) beginEpoch(h *host, l *epoch.Link, base *driver.Snapshot) {
	if c.number > h.number {
		if c.links[h.number].Next() != l.Next() || c.base.Anchor() != base.Anchor() {
			c.fail(OneEpoch, "node %d begins a different epoch than the others, after round %d", h.index, l.Round())
		}
		return
	}
	for i := range l.Seals {
		s := &l.Seals[i]
		if s.Creator >= c.w.sc.liars() && c.w.members[s.Creator].hosts[0].log.restored > l.Round() {
			c.fail(NothingLost, "the epoch ends with round %d, but node %d had applied later rounds", l.Round(), s.Creator)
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

// skipTo advances the history to the round after which a new graph begins. It returns the set of members that have voted for that round's
// snapshot, which is empty and which the caller fills.
func (c *checker) skipTo(base *driver.Snapshot) (voters map[int]bool) {
	for c.rounds() < base.Round { // these round numbers are skipped
		c.decided = append(c.decided, consensus.Round{Number: c.rounds() + 1, Ancient: base.Round + 1})
		c.digests = append(c.digests, event.ID(c.domain))
		c.sequences = append(c.sequences, slices.Clone(c.common.sequences))
	}
	c.common.round, c.last, c.from = base.Round, base.Time, base.Round
	c.snapshotVotes[base.Round] = &snapshotVotes{anchor: base.Anchor(), voters: make(map[int]bool)} // the epoch.Link certifies it
	return c.snapshotVotes[base.Round].voters
}

// rewind undoes the rounds after the given one, and their effects.
func (c *checker) rewind(round uint64) {
	c.common = c.w.newState()
	if round > 0 {
		c.common.sequences = slices.Clone(c.sequences[round-1])
	}
	undone := c.common.clone()
	for i := range c.decided[round:] {
		undone.apply(&c.decided[round:][i], func(tx transaction) {
			if tx.node >= c.w.sc.liars() {
				c.w.members[tx.node].hosts[0].source.calls[tx.client].effects--
			}
		})
	}
	c.decided, c.digests, c.sequences = c.decided[:round:round], c.digests[:round:round], c.sequences[:round:round]
	clear(c.strong)
	clear(c.fame)
	clear(c.chains)
	maps.DeleteFunc(c.snapshotVotes, func(at uint64, _ *snapshotVotes) bool { return at > round })
}
