package node

import (
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Estimated costs of messages that bring nothing new, in ns on a slow core.
const (
	emptyCost  = int64(10 * time.Microsecond)  // a message without a new event
	knownCost  = int64(5 * time.Microsecond)   // an event that was verified before
	verifyCost = int64(100 * time.Microsecond) // verifying a vote, or an event that is too old or forged

	// Cap on the measured time to answer; a longer time is not the peer's fault.
	maxAnswerCost = int64(10 * time.Millisecond)
)

// These are the costs, in ns, of a byte that a peer asked for, and of a byte that was sent to it
// before. They allow a peer 64 MiB/s, or about 16 MiB/s of repeated bytes. A correct peer seldom
// asks twice, but does so when it catches up and an answer is late.
const (
	sentCost   = 3
	resentCost = 12
)

// A peer's useless messages and requests may take 1/wasteShare of a core, with bursts of wasteBurst
// ns. Correct peers stay far below that: they send an event as soon as they have it, and seldom
// pass one on. A peer that uses more is read more slowly.
const (
	wasteShare = 5
	wasteBurst = int64(time.Second / wasteShare)
)

// throttle limits the processor time that a peer uses with messages that bring nothing new, and
// with requests. The peer's goroutine owns it, except for the atomic fields.
type throttle struct {
	owed   int64        // time used beyond the peer's share, in ns
	last   int64        // when the field owed was last updated
	asked  atomic.Int64 // cost that the consensus loop has added since that update, in ns
	slowed atomic.Int64 // total time for which the peer was not read, in ns
}

// charge adds a cost, and returns how long to wait now.
func (t *throttle) charge(now, cost int64) time.Duration {
	t.owed = max(0, t.owed-max(0, now-t.last)/wasteShare) + cost
	t.last = now
	return time.Duration(max(0, t.owed-wasteBurst) * wasteShare)
}

// throttlePeer charges a cost to the peer, and sleeps if the peer is over its share. It runs on the
// peer's goroutine.
func (n *Node) throttlePeer(from int, cost int64) {
	t := &n.peers[from].throttle
	cost += t.asked.Swap(0)
	if cost == 0 {
		return
	}
	pause := t.charge(n.cfg.Now(), cost)
	if pause == 0 {
		return
	}
	t.slowed.Add(int64(pause))
	select {
	case <-time.After(pause):
	case <-n.stopped:
	}
}

// Consensus holds the events of its latest rounds in memory. While those of one member have more
// than memberPayload bytes, its further events are accepted only at crowdedRate bytes per second.
// They are never refused, since the next round may depend on them.
const (
	memberPayload = 48 << 20
	crowdedRate   = 2 << 20
	roomCheck     = 10 * time.Millisecond // how often a waiting peer looks for room
)

// awaitRoom delays a peer's own events while it has too much payload in memory. It runs on the
// peer's goroutine.
func (n *Node) awaitRoom(from int, events []*event.Event) {
	var wait time.Duration
	for _, e := range events {
		if e.Creator == from {
			wait += time.Duration(len(e.Payload)) * (time.Second / crowdedRate)
		}
	}

	for ; wait > 0 && n.crowdedBy(from) && !pace.Closed(n.stopped); wait -= roomCheck {
		time.Sleep(min(wait, roomCheck))
	}
}

// crowdedBy reports whether a member has too much payload in memory. A node that catches up has to
// take what the others have accepted.
func (n *Node) crowdedBy(slot int) bool {
	s := n.driverStatus.Load()
	return s != nil && s.State == driver.Active && s.Peers[slot].Payload >= memberPayload
}

// wastedCost returns the cost in ns of a message's events that are already known or too old, and
// the number of the other events. Known events cost little, because they are not verified. A node
// that catches up receives many of both kinds: it asks several peers, some of them twice, and may
// no longer need the events when the answers arrive.
func (n *Node) wastedCost(events []*event.Event) (cost int64, fresh int) {
	ancient := uint64(0)
	if p := n.driverStatus.Load(); p != nil {
		ancient = p.Ancient
	}
	known, late := n.verifier.Known(events, ancient)
	cost = int64(known)*knownCost + int64(late)*verifyCost
	if known == len(events) {
		cost += emptyCost
	}
	return cost, len(events) - known - late
}
