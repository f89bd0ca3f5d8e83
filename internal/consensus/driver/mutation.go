package driver

import (
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Mutation selects a known bug to plant in a driver, so that tests can show that they detect it.
// It has no effect unless consensus.MutationsBuilt is true. Each mutation is checked in exactly
// one place.
type Mutation uint8

// Available mutations.
const (
	NoMutation Mutation = iota

	// OwnTipByArrival continues the chain after a start from the own event that was reported last,
	// not from the highest.
	OwnTipByArrival
	// FoundsWithQuorum lets n−f members found a cluster.
	FoundsWithQuorum
	// OldestFirst always sends a creator's oldest events to a peer that reports a newest event
	// (tip) of that creator which is unknown here.
	OldestFirst
)

// unknownChains returns the creators for which this node knows none of the peer's tips (newest
// events). With the mutation OldestFirst it returns none, and instead forgets which events the peer
// has of each creator with an unknown tip.
func (d *Driver) unknownChains(peer int, tips []event.Tip) members {
	if !consensus.MutationsBuilt || d.cfg.Mutation != OldestFirst {
		return d.creatorsOfUnknownTips(tips)
	}

	var unknown members
	for _, t := range tips {
		if t.Creator < len(d.peers) && d.window.byID[t.ID] == nil {
			unknown.add(t.Creator)
		}
	}

	for _, v := range d.window.byID { // the order does not matter: each is changed independently
		if unknown.has(v.event.Creator) {
			v.known.remove(peer)
			v.handed.remove(peer)
		}
	}
	return members{}
}
