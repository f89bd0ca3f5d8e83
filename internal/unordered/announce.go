package unordered

import (
	"fmt"

	"github.com/foxmq/foxmq/internal/cluster/trust"
)

// watcher is a linked node that has asked for the interest of this node, or of one that is linked to
// this member.
type watcher struct {
	link     *link
	interest *interest
	ticket   uint64

	scheduled bool   // it is in link.due
	begun     bool   // it was told that all entries follow
	begunAt   uint64 // the log's position at that time; earlier removals do not concern it
	position  uint64 // of the last change that it was sent

	sent, confirmed uint64 // versions
	late            bool   // it is not awaited until it answers
}

func (w *watcher) schedule() {
	if !w.scheduled {
		w.scheduled = true
		w.link.due.Push(w)
		w.link.wakeForNews()
	}
}

// watch asks a link, which may be nil, for a node's interest, instead of the link that was asked before.
func (m *Mesh) watch(n *node, source *link) {
	if n.source != nil {
		n.source.tell(kindWatch, n.number, 0)
	}

	m.tickets++
	n.source = source
	n.ticket = m.tickets
	if source != nil {
		source.tell(kindWatch, n.number, n.ticket)
		delete(source.notes, subject{kindConfirm, n.number}) // it may be of an earlier incarnation
	}
}

// receiveWatch begins to announce a node's interest on a link, or with the ticket 0, ends that.
func (m *Mesh) receiveWatch(l *link, number int, ticket uint64) {
	in := &m.own.interest
	if number != m.cfg.Self {
		n := m.node(number)
		if n == nil || m.isFollower() {
			return
		}
		in = &n.interest
	}

	// Keep one watcher for each node, so that repeated requests cannot make link.due grow.
	w := l.watchers[number]
	if w == nil {
		w = &watcher{}
		l.watchers[number] = w
	}
	*w = watcher{link: l, interest: in, ticket: ticket, scheduled: w.scheduled, late: w.late}

	if ticket == 0 {
		delete(in.watchers, w)
	} else {
		in.watchers[w] = struct{}{}
		w.schedule()
	}
	m.settle(in)
}

// next returns the next announcement for the watcher, with about the given bytes of changes at most.
func (w *watcher) next(room int) announcement {
	in := w.interest
	a := announcement{node: in.number, ticket: w.ticket}
	if !w.begun || max(w.position, w.begunAt) < in.forgotten {
		a.begins = true
		w.begun = true
		w.begunAt = in.position
		w.position = 0
	}

	const changeOverhead = 20 // the most bytes for its ID and lengths
	for _, c := range in.changesAfter(w.position) {
		if room <= 0 {
			w.schedule()
			return a
		}
		w.position = c.position

		switch {
		case c.added == nil && c.position > w.begunAt:
			a.changes = append(a.changes, c)
			room -= changeOverhead
		case c.added != nil && c.isLatest():
			a.changes = append(a.changes, c)
			room -= changeOverhead + c.added.size()
		}
	}

	if in.complete {
		a.complete = true
		a.version = in.version
		a.list = in.list
		w.sent = in.version
	}
	return a
}

// receiveAnnouncement applies changes to this node's copy of another node's interest.
func (m *Mesh) receiveAnnouncement(l *link, a *announcement) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	n := m.nodes[a.node]
	if n == nil || n.source != l || n.ticket != a.ticket {
		return nil // it answers an earlier request
	}

	// The old entries serve until the new ones are complete, so that no message is missed.
	if a.begins {
		n.omitted = omissions{}
		n.outdated = make(map[uint64]struct{}, len(n.entries))
		for id := range n.entries {
			n.outdated[id] = struct{}{}
		}
	}
	for _, c := range a.changes {
		if err := m.applyChange(n, c); err != nil {
			return err
		}
	}

	n.complete = a.complete
	if a.complete {
		m.removeOutdated(n)
		n.version = a.version
		n.list = a.list
		n.confirmed = min(n.confirmed, n.version)
		m.settle(&n.interest)
		l.tell(kindConfirm, n.number, n.confirmed)
		m.heardFrom(n)
	}
	m.coverOmitted(n)
	n.notify()
	return nil
}

func (m *Mesh) applyChange(n *node, c change) error {
	e := c.added
	delete(n.outdated, c.id)
	if old := n.entries[c.id]; old != nil {
		if e != nil && e.filter == old.filter && e.user == old.user && e.client == old.client {
			n.setFull(old, e.full)
			return nil
		}
		m.removeEntry(n, old)
	}
	if e == nil {
		return nil
	}

	if !n.hasRoom(e) {
		m.removeOutdated(n)
	}
	if !n.hasRoom(e) {
		return fmt.Errorf("%w: node %d has too many subscriptions", errMalformed, n.number)
	}

	if !m.omit(n, e) {
		m.addEntry(n, e)
	}
	return nil
}

func (m *Mesh) addEntry(n *node, e *entry) {
	m.entryBytes += e.memory()
	n.entryBytes += e.memory()

	e.node = n
	n.add(e)
	if m.mayTake(e) {
		m.index.add(e)
	}
}

// mayTake reports whether trust.toml allows another node's entry. Every node may read all messages,
// but a shared subscription takes them away from others.
func (m *Mesh) mayTake(e *entry) bool {
	t := m.trust.Load()
	if !t.Enforced() || !isShared(e.filter) {
		return true
	}
	return t.MayServe(e.node.number, e.user, e.client) == trust.Allowed &&
		t.MayTake(e.node.number, e.user, e.client, e.filter) == trust.Allowed
}

// reindex applies new rules to a node's entries.
func (m *Mesh) reindex(n *node) {
	for _, e := range n.entries {
		m.index.remove(e)
		if m.mayTake(e) {
			m.index.add(e)
		}
	}
}

func (m *Mesh) removeEntry(n *node, e *entry) {
	m.entryBytes -= e.memory()
	n.entryBytes -= e.memory()

	m.index.remove(e)
	n.remove(e)
}

func (m *Mesh) removeOutdated(n *node) {
	for id := range n.outdated {
		m.removeEntry(n, n.entries[id])
	}
	n.outdated = nil
}

// forgetEntries empties the interest of a node that has restarted or has no route.
func (m *Mesh) forgetEntries(n *node) {
	n.complete = false
	n.omitted = omissions{}
	n.outdated = nil
	for _, e := range n.entries {
		m.removeEntry(n, e)
	}
}
