package broker

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
)

// The apply goroutine keeps the unorderedIndex in step with the local subscriptions and with those
// in the state machine.

// indexFilter updates the index for one filter of a client, and reports whether the index has it now.
func (d *dispatcher) indexFilter(c *client, filter string, list *keyvalue.Unordered) bool {
	index := &d.broker.unordered.index
	if _, plain, _ := topic.Parse(filter); list.Overlaps(plain) {
		if s, found := d.unorderedSubscription(c, filter); found {
			index.put(c, filter, s)
			return true
		}
	}

	index.remove(c, filter)
	return false
}

// unorderedSubscription returns the client's subscription to a filter, if it takes unordered messages.
func (d *dispatcher) unorderedSubscription(c *client, filter string) (subscription, bool) {
	if c.unconfirmed() != nil { // other nodes' messages are not for a client that they may have banned
		return subscription{}, false
	}
	if s, local := c.routes.subscriptions[filter]; local {
		return s, !s.orderedOnly && !s.fromHistory
	}
	if u := c.unordered.Load(); u != nil && u.orderedOnly[filter] {
		return subscription{}, false
	}

	// A group loses a member as soon as that has lost its right, also without a quorum.
	stored, id, found := d.machine.LiveSubscription(c.id, c.routes.name, filter)
	if !found || stored.Snapshot || isShared(filter) && !c.mayStayInGroup(filter) {
		return subscription{}, false
	}
	return subscription{id: id, noLocal: stored.NoLocal, sender: stored.Sender}, true
}

// mayStayInGroup reports whether a shared subscription is still permitted. Permissions are asked only
// when leaveGroups asks them too, since a hook may have rewritten the filter that they allowed.
func (c *client) mayStayInGroup(filter string) bool {
	if c.checkDeliveries.Load() {
		return c.mayShare(filter)
	}
	return c.takeVerdict(filter) != trust.NoTake
}

// indexClient updates the index for all filters of a client, and reports whether it has any now.
func (d *dispatcher) indexClient(c *client, list *keyvalue.Unordered) (indexed bool) {
	filters := d.broker.unordered.index.filtersOf(c)
	if !list.Empty() {
		filters = append(filters, d.machine.FiltersOf(c.id, c.routes.name)...)
		filters = slices.AppendSeq(filters, maps.Keys(c.routes.subscriptions))
	}

	slices.Sort(filters)
	for _, filter := range slices.Compact(filters) {
		if d.indexFilter(c, filter, list) {
			indexed = true
		}
	}
	return indexed
}

// indexGroups updates the index for a client's shared subscriptions, after a change of its rights.
func (d *dispatcher) indexGroups(c *client) {
	list := d.broker.unordered.list()
	if list.Empty() {
		return
	}

	for _, filter := range slices.Concat(d.broker.unordered.index.filtersOf(c), d.machine.Shares(c.id)) {
		if isShared(filter) {
			d.indexFilter(c, filter, list)
		}
	}
}

// indexChanged updates the index for a filter that the request has subscribed to or removed.
func (r *request) indexChanged(filter string) {
	b := r.client.broker
	list := b.unordered.list()
	if !list.Empty() && b.indexFilter(r.client, filter, list) {
		r.announces = true
	}
}

// indexReplicated updates the index for the next chunk of the request's replicated filters, for which
// the state machine has returned the codes.
func (r *request) indexReplicated(codes []mqtt.ReasonCode) {
	if !r.client.broker.unordered.list().Empty() {
		r.holdMessages()
	}

	for i, filter := range r.unindexed[:len(codes)] {
		if !codes[i].Failed() {
			r.noteOrderedOnly(filter)
			r.indexChanged(filter)
		}
	}
	r.unindexed = r.unindexed[len(codes):]
}

// isOrderedOnly reports whether the request's subscriptions promise that nothing is missing, and so
// get no unordered messages.
func (r *request) isOrderedOnly() bool { return r.from != nil || r.snapshots != nil }

// noteOrderedOnly records isOrderedOnly for a replicated subscription. A list may be set later.
func (r *request) noteOrderedOnly(filter string) {
	if !r.isOrderedOnly() || topic.IsNotice(filter) {
		if u := r.client.unordered.Load(); u != nil {
			delete(u.orderedOnly, filter)
		}
		return
	}

	u := r.client.useUnordered()
	if u.orderedOnly == nil {
		u.orderedOnly = map[string]bool{}
	}
	u.orderedOnly[filter] = true
}
