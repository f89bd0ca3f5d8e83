package node

import (
	"cmp"
	"context"
	"math"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// Consensus keeps the events of its latest rounds, and a checkpoint copies both them and the changed
// records. So fast publishers take many times the memory that they store, and a node with little
// free memory makes smaller events. Each budget is a part of its limit plus a part of its room.
const (
	recentPartOfLimit  = 128
	recentPartOfRoom   = 16
	unsavedPartOfLimit = 16
	unsavedPartOfRoom  = 4

	// Recent events are also in each checkpoint's base, so they get only this part of a small log.
	recentPartOfLog = 16

	// An event may take this part of what is left for recent events, but always tightPayload bytes.
	eventPart    = 4
	tightPayload = 8 << 10
)

// LargestEvent is the room that one event may need in a buffer.
const LargestEvent = event.MaxPayload + 1<<20

// No peer asks a follower or a lone member for ancient events, so they keep few.
const fewKeptEvents, fewKeptBytes = 1024, 1 << 20

// eventLimits returns Config.Limits, with defaults that fit the memory for the events that wait for
// a parent, or are kept for peers.
func (n *Node) eventLimits() driver.Limits {
	const part = 32
	limit := n.cfg.Memory.Limit()

	limits := n.cfg.Limits
	if n.cfg.Follower != 0 || n.member() && n.list.Size() == 1 {
		limits.KeptEvents = cmp.Or(limits.KeptEvents, fewKeptEvents)
		limits.KeptBytes = cmp.Or(limits.KeptBytes, fewKeptBytes)
	}
	limits.WaitingBytes = cmp.Or(limits.WaitingBytes, limit.Fit(driver.DefaultWaitingBytes, part, LargestEvent))
	limits.KeptBytes = cmp.Or(limits.KeptBytes, limit.Fit(driver.DefaultKeptBytes, part, 1))
	return limits
}

// followMemory fits the buffers for events to the memory limit, if that has changed.
func (l *loop) followMemory() {
	n := l.node
	limit := n.cfg.Memory.Limit()
	if limit.Bytes == l.fitted {
		return
	}
	l.fitted = limit.Bytes

	events := n.eventLimits()
	l.driver.LimitBytes(events.WaitingBytes, events.KeptBytes)
	n.backlog.Fit(limit)
	n.feed.Fit(limit)
}

// memoryBudget returns a number of bytes that shrinks as the memory fills.
func (n *Node) memoryBudget(partOfLimit, partOfRoom int64) int64 {
	gauge := n.cfg.Memory
	if gauge.Limit().Bytes == 0 {
		return math.MaxInt64
	}
	return gauge.Limit().Bytes/partOfLimit + max(0, gauge.Room())/partOfRoom
}

// unsavedBudgets returns how many times the next checkpoint fills its budget, rounded down.
func (n *Node) unsavedBudgets() int64 {
	budget := n.fitLog(n.memoryBudget(unsavedPartOfLimit, unsavedPartOfRoom), 1)
	return n.applied.Unsaved.Load() / max(1, budget)
}

// fitPayload lowers the limit on the next event's payload to what memory and disk allow.
func (n *Node) fitPayload(limit int) int {
	s := n.driverStatus.Load()
	if s == nil {
		return limit
	}
	if n.unsavedBudgets() > 0 {
		return min(limit, tightPayload)
	}

	budget := n.fitLog(n.memoryBudget(recentPartOfLimit, recentPartOfRoom), recentPartOfLog)
	left := budget - int64(s.OwnPayload)
	for i := range s.Peers {
		left -= int64(s.Peers[i].Payload)
	}

	// Other members cannot take away this one's equal share.
	ownLeft := budget/int64(len(s.Peers)) - int64(s.OwnPayload)
	return int(min(int64(limit), max(left/eventPart, ownLeft/eventPart, tightPayload)))
}

// awaitsDisk reports whether the node must take no events until a checkpoint is written, because
// other members change the state faster than this one's disk can follow.
func (n *Node) awaitsDisk() bool { return n.checkpointer.committing.Load() && n.unsavedBudgets() > 1 }

// CountedBytes returns the size of the state that the memory bound applies to.
func (h *Host) CountedBytes() int64 { return h.applied.Counted.Load() }

// VolatileBytes returns the part of CountedBytes that one transaction may change.
func (h *Host) VolatileBytes() int64 { return h.applied.Volatile.Load() }

// OfferedMemory returns the counted bytes that this member has offered to hold, or false if it
// cannot make an offer at present.
func (h *Host) OfferedMemory() (bytes int64, ok bool) {
	own, ok := h.Announcement()
	return own.Memory, ok
}

// OfferMemory replaces this member's offer, and returns when that has been applied.
func (h *Host) OfferMemory(ctx context.Context, bytes int64) error {
	_, err := h.Node().order(ctx, &command.OfferMemory{Bytes: bytes})
	return err
}
