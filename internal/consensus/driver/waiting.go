package driver

import (
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// waiter is an event that cannot be inserted yet, because a parent is missing or its birth round is in the future.
type waiter struct {
	event *event.Event
	from  int // the peer that sent it
	place int // in its peer's heap; -1 once it waits no longer
}

// waiting holds the events that wait. Each counts towards the limits of the peer that sent it.
type waiting struct {
	limits   *Limits
	byID     map[event.ID]*waiter
	children map[event.ID][]*waiter // by parent that was not held when the child came, whether it is needed or not
	peers    []farthest
}

// Before implements queues.Item: the most distant future round comes first.
func (w *waiter) Before(other *waiter) bool { return w.event.BirthRound > other.event.BirthRound }

// Moved implements queues.Item.
func (w *waiter) Moved(place int) { w.place = place }

// farthest has the waiters of one peer.
type farthest struct {
	list  container.Heap[*waiter]
	bytes int
}

func newWaiting(members int, limits *Limits) *waiting {
	return &waiting{
		limits:   limits,
		byID:     make(map[event.ID]*waiter),
		children: make(map[event.ID][]*waiter),
		peers:    make([]farthest, members),
	}
}

// add adds an event that waits for the missing parents, and returns the events that were dropped to make room. The new
// event itself may be among them.
func (w *waiting) add(e *event.Event, from int, missing []event.ID) (forgotten []*event.Event) {
	x := &waiter{event: e, from: from}
	w.byID[e.ID()] = x
	for _, id := range missing {
		w.children[id] = append(w.children[id], x)
	}
	h := &w.peers[from]
	h.list.Push(x)
	h.bytes += len(e.Payload)
	for len(h.list) > w.limits.WaitingEvents || h.bytes > w.limits.WaitingBytes {
		forgotten = append(forgotten, h.list[0].event)
		w.remove(h.list[0])
	}
	return forgotten
}

// remove removes x.
func (w *waiting) remove(x *waiter) {
	h := &w.peers[x.from]
	h.list.Remove(x.place)
	h.bytes -= len(x.event.Payload)
	delete(w.byID, x.event.ID())
	for i := range x.event.Parents {
		id := x.event.Parents[i].ID
		list := w.children[id]
		for j, c := range list {
			if c == x {
				list = append(list[:j], list[j+1:]...)
				break
			}
		}
		if len(list) == 0 {
			delete(w.children, id)
		} else {
			w.children[id] = list
		}
	}
}

// all returns the waiters of all peers in a deterministic order.
func (w *waiting) all() []*waiter {
	list := make([]*waiter, 0, len(w.byID))
	for i := range w.peers {
		list = append(list, w.peers[i].list...)
	}
	return list
}

// wanters returns the creators, other than the event's own, of the waiting events that descend from the event.
func (w *waiting) wanters(id event.ID, creator int) members {
	var set members
	seen := map[event.ID]bool{id: true}
	stack := []event.ID{id}
	for len(stack) > 0 {
		id = stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		for _, c := range w.children[id] {
			if c.event.Creator != creator {
				set.add(c.event.Creator)
			}
			if child := c.event.ID(); !seen[child] {
				seen[child] = true
				stack = append(stack, child)
			}
		}
	}
	return set
}
