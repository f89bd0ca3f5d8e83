package replica

// EachRecord calls f for every record of the state, once each and in no particular order. It must be called directly
// after a Flush. F may keep key and value, which are not modified later. It must not call the machine.
func (m *Machine) EachRecord(f func(key, value []byte)) {
	w := walk{machine: m, visit: f, bodies: map[*body]struct{}{}}
	w.give(&m.meta)
	w.give(&m.tree)
	for i := range m.nodes {
		w.give(m.nodes[i])
		for _, p := range m.nodes[i].partial.pieces {
			w.give(p)
		}
	}
	for _, e := range m.retained.topics.All() {
		w.give(e)
	}
	for _, s := range m.clients {
		w.session(s)
	}
	for _, q := range m.work.byName {
		w.workQueue(q)
	}
	for _, g := range m.groups {
		w.give(g)
	}
	for _, b := range m.bans.byTarget {
		w.give(b)
	}
	for _, b := range m.bridges.byName {
		w.give(b)
	}
	for _, e := range m.entries.byKey {
		w.give(e)
	}
	for _, a := range m.accounts {
		if a.quota != nil {
			w.give(a.quota)
		}
	}
}

// walk is the state of EachRecord.
type walk struct {
	machine *Machine
	visit   func(key, value []byte)
	bodies  map[*body]struct{} // bodies that were already passed to f
}

// give passes a record to f. It skips parts of the state without a record, such as a member that has not submitted anything.
func (w *walk) give(r record) {
	if k := r.tracked(); k.recorded && !k.gone {
		c := w.machine.encode(r)
		w.visit(c.key, c.value)
	}
}

// session passes all records of a session to f.
func (w *walk) session(s *session) {
	w.give(s)
	if s.bookmark != nil {
		w.give(s.bookmark)
	}
	for _, h := range s.subscriptions {
		w.give(h)
	}
	for _, p := range s.unreleased {
		w.give(p)
	}
	for _, c := range s.cursors {
		w.give(c)
	}
	for _, b := range s.queue.blocks {
		w.block(b)
	}
}

// block passes the records of a block's deliveries to f, and those of the messages that no earlier block had.
func (w *walk) block(b *block) {
	w.give(b)
	for _, s := range b.singles {
		w.give(s)
	}
	for _, p := range b.list {
		w.body(p.body)
	}
}

// body passes the record of a message to f, once.
func (w *walk) body(b *body) {
	if _, had := w.bodies[b]; !had {
		w.bodies[b] = struct{}{}
		w.give(b)
	}
}
