package node

import (
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Estimated costs of messages that bring nothing new, in ns on a slow core.
const (
	emptyCost  = int64(10 * time.Microsecond)  // of a message without a new event
	knownCost  = int64(5 * time.Microsecond)   // of an event that was verified before
	verifyCost = int64(100 * time.Microsecond) // of verifying an event that is too old or forged, or a vote
	mostAsked  = int64(10 * time.Millisecond)  // at most for the loop to answer a message, which is measured: a longer time is not the peer's fault
)

// Cost of a byte that is sent because the peer asked for it, in ns, and of one that the peer had been sent before, which a
// correct peer seldom asks for. This allows a peer up to 64 MiB/s, and about 16 MiB/s of repeated bytes. A peer that catches up
// does ask twice when an answer is late.
const (
	handCost  = 3
	againCost = 12
)

// A peer may use one part in wasteShare of a core for this, and wasteBurst at once, in ns. Correct peers stay far below: they
// send an event as soon as they have it, and pass each on once or twice. A peer that uses more is read more slowly.
const (
	wasteShare = 5
	wasteBurst = int64(time.Second / wasteShare)
)

// throttle limits the processor time that a peer uses with messages that bring nothing new, and with requests. The peer's
// goroutine owns it, except for the atomic fields.
type throttle struct {
	owed   int64        // used time that the share has not covered yet, in ns
	last   int64        // when owed was last updated
	asked  atomic.Int64 // cost for the loop since then, in ns
	slowed atomic.Int64 // how long the peer was not read for this reason, in ns
}

// charge adds a cost, and returns how long to wait now.
func (t *throttle) charge(now, cost int64) time.Duration {
	t.owed = max(0, t.owed-max(0, now-t.last)/wasteShare) + cost
	t.last = now
	return time.Duration(max(0, t.owed-wasteBurst) * wasteShare)
}

// slow charges the peer, and waits if that was too much. It runs on the peer's goroutine.
func (n *Node) slow(from int, cost int64) {
	t := &n.peers[from].throttle
	if cost += t.asked.Swap(0); cost == 0 {
		return
	}
	pause := t.charge(n.cfg.Now(), cost)
	if pause == 0 {
		return
	}
	t.slowed.Add(int64(pause))
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-n.stopped:
	}
}

// waste returns the cost, in ns, of those events of a message that are known or too old, and the number of the others. Known
// events are not verified, old or not. A node that catches up receives many such events: it asks several peers, some of them
// twice, and has moved on when they answer.
func (n *Node) waste(events []*event.Event) (cost int64, fresh int) {
	ancient := uint64(0)
	if p := n.picture.Load(); p != nil {
		ancient = p.Ancient
	}
	known, late := n.verifier.Known(events, ancient)
	cost = int64(known)*knownCost + int64(late)*verifyCost
	if known == len(events) {
		cost += emptyCost
	}
	return cost, len(events) - known - late
}
