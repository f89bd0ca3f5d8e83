package recovery

import (
	"errors"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
)

// A faulty member can collect the others' seals, hand out later rounds until their checkpoints are
// beyond the sealed state, and only then show the link. If they followed it, all would set their data
// aside for a state that no correct member has.

// errLateLink is why a node does not follow such a link.
var errLateLink = errors.New("that epoch begins with an older state than this node has, and too few members are in " +
	"it; if this lasts, stop that member, and run foxmq found on the others")

// BeginCheckpoint records that the disk is about to lose the states before a round. It reports false
// if that must not happen, because the node has followed a link and needs the sealed state.
func (c *Coordinator) BeginCheckpoint(round uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.left && c.notes.Sealed {
		return false
	}
	c.checkpointRound = max(c.checkpointRound, round)
	return true
}

// comesTooLate reports whether verified transitions lead to a state that perhaps no correct member can
// rebuild. The caller holds mu.
func (c *Coordinator) comesTooLate(transitions []epoch.Link) bool {
	// A further transition proves that correct members had the state.
	l := &transitions[0]
	if !c.notes.Sealed || len(transitions) > 1 || l.Change != nil || l.Round() >= c.checkpointRound {
		return false
	}

	// Members that were given up count as the faulty ones. Without them and those that have left, this
	// epoch could never end in another way.
	gone := 0
	for member, next := range c.shown {
		if next == l.Next() || c.rules.GivenUp(member) {
			gone++
		}
	}
	return gone <= c.members.Faulty()
}
