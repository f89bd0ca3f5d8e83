package replica

import (
	"bytes"

	"github.com/foxmq/foxmq/internal/replica/record"
)

// EachRecord calls f for every record of the state, once each and in no particular order. It must
// be called directly after a Flush. The function f may keep key and value, which are not modified
// later, but must not call the state machine.
func (m *Machine) EachRecord(f func(key, value []byte)) {
	w := &walk{machine: m, f: f, bodies: map[*body]struct{}{}}
	w.emit(&m.meta)
	w.emit(&m.agreed)
	w.emit(&m.tree)
	w.emit(&m.running)
	w.emit(&m.budgets)
	w.emit(&m.trust)
	emitAll(w, m.trust.stored)
	m.claims.EachRecord(w.emit)
	m.corrections.EachRecord(w.emit)
	m.once.EachRecord(w.emit)
	m.timers.EachRecord(w.emit)
	emitAll(w, m.ownerships.byID)

	for _, n := range m.members.nodes {
		w.emit(n)
	}
	m.followers.eachRecord(w.emit)

	for n := range m.allNodes {
		emitAll(w, n.visitors)
		for _, p := range n.partial.pieces {
			w.emit(p)
		}
		for _, a := range &n.assemblies {
			for _, r := range a.records {
				w.emit(r)
			}
		}
	}

	for _, e := range m.retained.topics.All() {
		w.emit(e)
	}
	for _, s := range m.sessions.byClient {
		w.session(s)
	}
	for _, q := range m.work.byName {
		w.workQueue(q)
	}

	emitAll(w, m.departed.byHash)
	emitAll(w, m.groups.byName)
	m.bans.EachRecord(w.emit)
	m.bridges.EachRecord(w.emit)
	m.keyValues.EachRecord(w.emit)
	m.marks.EachRecord(w.emit)
	w.emit(&m.members.authorsSince)
	m.accounts.EachRecord(w.emit)
}

// walk is the state of EachRecord.
type walk struct {
	machine *Machine
	f       func(key, value []byte)
	bodies  map[*body]struct{} // bodies that were already passed to f
}

// emit passes a record to f. It skips parts of the state that are not stored, such as a member that
// has not submitted anything.
func (w *walk) emit(r record.Record) { w.machine.hasher.Emit(r, w.f) }

func emitAll[K comparable, R record.Record](w *walk, records map[K]R) {
	for _, r := range records {
		w.emit(r)
	}
}

// session passes all records of a session to f.
func (w *walk) session(s *session) {
	w.emit(s)
	if s.bookmark != nil {
		w.emit(s.bookmark)
	}
	emitAll(w, s.subscriptions)
	emitAll(w, s.suspended())
	emitAll(w, s.unreleased)
	for _, c := range s.cursors {
		w.emit(c)
	}
	for _, b := range s.queue.blocks {
		w.block(b)
	}
}

// block passes the records of a block of queued deliveries to f, and the records of their messages
// unless these were passed before.
func (w *walk) block(b *block) {
	w.emit(b)
	emitAll(w, b.singles)
	for _, p := range b.list {
		w.body(p.body)
	}
}

// body passes the record of a message to f, once.
func (w *walk) body(b *body) {
	if _, had := w.bodies[b]; !had {
		w.bodies[b] = struct{}{}
		w.emit(b)
	}
}

// InOutline reports whether a record is needed to export or restore the history that belongs to a
// state. These few records are the stream index and time, the Merkle tree, the bridges, trust, and the
// key-value entries whose keys begin with entryPrefix. Load can make a small state machine from
// these records alone, which may only be read.
func InOutline(key []byte, entryPrefix string) bool {
	switch key[0] {
	case record.KindMeta, record.KindTree, record.KindBridge, record.KindRules, record.KindTrust,
		record.KindCorrections:
		return true
	}
	return key[0] == record.KindEntry && bytes.HasPrefix(key[1:], []byte(entryPrefix))
}
