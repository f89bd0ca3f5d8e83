package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// waiter is an event that cannot be inserted yet, because a parent is missing or this node has not
// reached the event's birth round.
type waiter struct {
	event *event.Event
	from  int // the peer that sent it
	index int // index in its peer's heap; -1 once it no longer waits
}

// waiting holds the events that cannot be inserted yet. Each counts towards the limits of the peer
// that sent it.
type waiting struct {
	limits   *Limits
	byID     map[event.ID]*waiter
	children map[event.ID][]*waiter // waiting events by the ID of each parent that was missing when they arrived
	peers    []peerWaiters
}

// Before implements container.Item: the event with the highest birth round comes first, and so is
// dropped first.
func (w *waiter) Before(other *waiter) bool { return w.event.BirthRound > other.event.BirthRound }

// Moved implements container.Item.
func (w *waiter) Moved(index int) { w.index = index }

// peerWaiters holds the waiting events that one peer has sent.
type peerWaiters struct {
	list  container.Heap[*waiter]
	bytes int
}

func newWaiting(members int, limits *Limits) *waiting {
	return &waiting{
		limits:   limits,
		byID:     make(map[event.ID]*waiter),
		children: make(map[event.ID][]*waiter),
		peers:    make([]peerWaiters, members),
	}
}

// add adds an event that waits for the missing parents, and returns the events that were dropped to
// make room. The new event itself may be among them.
func (w *waiting) add(e *event.Event, from int, missing []event.ID) (dropped []*event.Event) {
	x := &waiter{event: e, from: from}
	w.byID[e.ID()] = x
	for _, id := range missing {
		w.children[id] = append(w.children[id], x)
	}

	h := &w.peers[from]
	h.list.Push(x)
	h.bytes += len(e.Payload)

	for len(h.list) > w.limits.WaitingEvents || h.bytes > w.limits.WaitingBytes {
		dropped = append(dropped, h.list[0].event)
		w.remove(h.list[0])
	}
	return dropped
}

// remove removes x from its peer's heap and from both maps.
func (w *waiting) remove(x *waiter) {
	h := &w.peers[x.from]
	h.list.Remove(x.index)
	h.bytes -= len(x.event.Payload)
	delete(w.byID, x.event.ID())

	for i := range x.event.Parents {
		id := x.event.Parents[i].ID
		list := slices.DeleteFunc(w.children[id], func(c *waiter) bool { return c == x })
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

// descendantCreators returns the creators, other than the event's own, of the waiting events that
// descend from the event.
func (w *waiting) descendantCreators(id event.ID, creator int) members {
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

// expiredLimit is how many IDs a recentIDs holds. The driver uses one to remember the events that
// arrived too late to be inserted.
const expiredLimit = 4096

// recentIDs is a set of the most recently added IDs.
type recentIDs struct {
	set   map[event.ID]bool
	order container.FIFO[event.ID] // the same IDs, oldest first
}

func newRecentIDs() *recentIDs { return &recentIDs{set: make(map[event.ID]bool)} }

func (r *recentIDs) has(id event.ID) bool { return r.set[id] }

func (r *recentIDs) add(id event.ID) {
	if r.set[id] {
		return
	}

	if r.order.Len() == expiredLimit {
		delete(r.set, *r.order.First())
		r.order.Pop()
	}
	r.order.Push(id)
	r.set[id] = true
}
