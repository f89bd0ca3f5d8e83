package replica

// EachRecord calls f for every record of the state, once each and in no particular order. It must be called directly
// after a Flush. F may keep key and value, which are not modified later. It must not call the machine.
func (m *Machine) EachRecord(f func(key, value []byte)) {
	w := walk{machine: m, visit: f, bodies: map[*body]struct{}{}}
	w.give(&m.meta)
	for i := range m.nodes {
		w.give(m.nodes[i])
	}
	for _, e := range m.retained.topics.All() {
		w.give(e)
	}
	for _, s := range m.clients {
		w.session(s)
	}
	for _, g := range m.groups {
		w.give(g)
	}
	for _, b := range m.bans.byTarget {
		w.give(b)
	}
	for _, e := range m.entries.byKey {
		w.give(e)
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
	for _, h := range s.subscriptions {
		w.give(h)
	}
	for _, p := range s.unreleased {
		w.give(p)
	}
	for _, slot := range s.queue.slots {
		if slot.pending != nil {
			w.pending(slot.pending)
		}
	}
}

// pending passes the record of a delivery to f and, if it is the first one of its message, that of the message.
func (w *walk) pending(p *pending) {
	w.give(p.record)
	if _, had := w.bodies[p.body]; !had {
		w.bodies[p.body] = struct{}{}
		w.give(p.body)
	}
}
