package replica

import (
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A member's node searches the backlog of a keyed group for the keys that the member wins. It names
// only these in a TakeBacklog, so the other nodes do not pay for the search. Nothing here changes the
// replicated state.

// stir notes that the members of a group may have something new to take.
func (all *groups) stir(g *group) {
	if g.spread == topic.InTurns && g.holder == 0 {
		return
	}
	if all.stirred == nil {
		all.stirred = map[*group]struct{}{}
	}
	all.stirred[g] = struct{}{}
}

// NewBacklogs calls f for the connected members of the groups that have a backlog, and whose
// backlog or members have changed since the last call. The order is random.
func (m *Machine) NewBacklogs(f func(client string, conn command.Conn, filter string)) {
	if m.step.Level < level.KeyedBacklogs {
		return // the groups stay noted until the level rises
	}

	stirred := m.groups.stirred
	m.groups.stirred = nil
	for g := range stirred {
		if g.hasBacklog() {
			for _, h := range g.online {
				f(h.session.client, h.session.conn, g.name)
			}
		}
	}
}

// HasBacklog reports whether the filter is that of a group with a backlog to take.
func (m *Machine) HasBacklog(filter string) bool {
	g := m.groups.byName[filter]
	return g != nil && m.step.Level >= level.KeyedBacklogs && g.hasBacklog()
}

// BacklogSearch remembers which part of a backlog one member has left to the others, so that it
// examines each delivery only once or twice. The zero value starts at the beginning.
type BacklogSearch struct {
	online []uint64          // when the connected members have joined; with others, other keys are won
	next   map[uint64]uint64 // by when a holder has joined, its first delivery that may be the member's
	steps  int               // spent by the last call of SearchBacklog
}

// SearchState says what a search of a backlog has found.
type SearchState uint8

// The states of a search.
const (
	SearchDone       SearchState = iota // nothing waits for the member
	SearchFound                         // there is a command to submit
	SearchUnfinished                    // it has used up its steps, and has to be called again
	SearchNeedsRoom                     // the client has to acknowledge messages first
)

// One call of SearchBacklog takes about searchSteps steps, or a few milliseconds. A step ranks one
// member; examining a delivery takes deliverySteps more, and one for each bytesPerStep of its names.
const (
	searchSteps   = 1 << 18
	deliverySteps = 8
	bytesPerStep  = 16
)

// holderHead is a holder's oldest delivery that a member wins.
type holderHead struct {
	holder *storedSubscription
	number uint64
	body   *body // nil if the search has reached the end of the queue, or has no steps left
}

// SearchBacklog looks for the oldest deliveries that a connection can take from a group's backlog.
func (m *Machine) SearchBacklog(
	client string, conn command.Conn, filter string, search *BacklogSearch,
) (*command.TakeBacklog, SearchState) {
	s := m.sessions.servedBy(client, conn)
	if s == nil || s.subscriptions[filter] == nil || s.subscriptions[filter].suspended || !m.HasBacklog(filter) {
		*search = BacklogSearch{}
		return nil, SearchDone
	}

	g, to := m.groups.byName[filter], s.subscriptions[filter]
	if g.spread == topic.InTurns { // it has no keys to search for
		if !to.takesBacklog() {
			return nil, SearchDone
		}
		if !m.takesMore(s.queue.ordinary(), 0) {
			return nil, SearchNeedsRoom
		}
		return &command.TakeBacklog{Connection: conn.Number, Filter: filter}, SearchFound
	}

	heads := m.findHeads(g, to, search)
	switch {
	case search.steps >= searchSteps:
		return nil, SearchUnfinished
	case len(heads) == 0:
		return nil, SearchDone
	}

	oldest := m.mergeHeads(g, to, heads, search)
	if len(oldest) == 0 {
		return nil, SearchNeedsRoom
	}
	return &command.TakeBacklog{Connection: conn.Number, Filter: filter, Deliveries: oldest}, SearchFound
}

// findHeads returns the heads of all holders that have one. The search is remembered only up to
// these, since the command may not get all that it asks for.
func (m *Machine) findHeads(g *group, to *storedSubscription, search *BacklogSearch) (heads []holderHead) {
	online := container.Map(g.online, func(h *storedSubscription) uint64 { return h.joined })
	known := search.next
	if !slices.Equal(online, search.online) {
		known = nil
	}
	*search = BacklogSearch{online: online, next: map[uint64]uint64{}}

	for _, h := range g.members {
		if !h.holds() {
			continue
		}

		head := holderHead{holder: h, number: known[h.joined]}
		m.advanceHead(g, to, &head, search)
		search.next[h.joined] = head.number
		if head.body != nil {
			heads = append(heads, head)
		}
	}
	return heads
}

// mergeHeads lists one batch of deliveries, in the order in which their messages were published. The
// messages of a key are with several holders if one was full, or was connected for a while.
func (m *Machine) mergeHeads(
	g *group, to *storedSubscription, heads []holderHead, search *BacklogSearch,
) (oldest []command.HeldDelivery) {
	held := to.session.queue.ordinary()
	bytes := 0

	for len(heads) > 0 && len(oldest) < command.MaxTaken && bytes < replayBytes && search.steps < searchSteps {
		first := 0
		for i := range heads {
			if heads[i].body.id < heads[first].body.id {
				first = i
			}
		}

		head := &heads[first]
		size := head.body.message.Size()
		if !m.takesMore(held, size) {
			break
		}
		held.Add(size, 1)
		bytes += size
		oldest = append(oldest, command.HeldDelivery{Member: head.holder.joined, Number: head.number})

		head.number++
		m.advanceHead(g, to, head, search)
		if head.body == nil {
			heads = slices.Delete(heads, first, first+1)
		}
	}
	return oldest
}

// advanceHead moves a head to the first delivery from its number on that the member wins. That one
// costs no steps, so that a search which begins there makes progress.
func (m *Machine) advanceHead(g *group, to *storedSubscription, head *holderHead, search *BacklogSearch) {
	head.body = nil
	for number, p := range head.holder.session.queue.from(head.number) {
		head.number = number
		if search.steps >= searchSteps {
			return
		}

		ranked := 0
		if g.inBacklog(p) {
			key := m.groups.keyOf(g, p.body.message)
			ranked = slices.IndexFunc(g.online, func(h *storedSubscription) bool { return h.outranks(to, key) })
		}
		if ranked < 0 {
			head.body = p.body
			return
		}

		head.number++
		search.steps += deliverySteps + ranked + (len(g.name)+len(keyText(g, p.body.message)))/bytesPerStep
	}
}
