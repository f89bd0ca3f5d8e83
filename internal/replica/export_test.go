package replica

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"maps"
	"slices"
)

// Digest returns a SHA-256 over the state in a canonical form: equal on two machines iff their
// states are. It reads the whole state, and knows nothing of records: what Hash must agree with.
func (m *Machine) Digest() [sha256.Size]byte {
	d := stateDigest{hash: sha256.New()}
	var bans []*BanEntry
	d.numbers(m.index, uint64(m.time), m.bodies, m.level, uint64(m.gaps),
		uint64(m.sessions.subscriptionBytes), uint64(m.parking.bytes))
	d.followers(&m.followers)
	for n := range m.allNodes {
		d.numbers(n.incarnation, n.next, uint64(len(n.suspectedBy)))
		for _, member := range n.suspectedBy {
			d.numbers(uint64(member))
		}
		for _, p := range n.partial.pieces {
			d.buffer = p.Append(d.buffer)
		}
		for _, a := range &n.assemblies {
			if a.filled > 0 {
				d.numbers(uint64(a.lane), uint64(a.total))
				d.text(string(a.command[:a.filled]))
			}
		}
	}
	d.flush()
	for _, client := range slices.Sorted(maps.Keys(m.sessions.byClient)) {
		d.session(m.sessions.byClient[client])
		d.flush()
	}
	for _, name := range slices.Sorted(maps.Keys(m.groups.byName)) {
		d.group(m.groups.byName[name])
		d.flush()
	}
	for _, e := range m.retained.topics.All() {
		d.numbers(e.Index, uint64(e.Time), uint64(e.Gaps), uint64(e.Number))
		d.text(e.ClientID)
		d.buffer = appendHolder(d.buffer, e.account)
		d.message(e.Message)
		d.body(e.body)
		d.flush()
	}
	m.Bans(func(b *BanEntry) { bans = append(bans, b) })
	slices.SortFunc(bans, func(a, b *BanEntry) int { return cmp.Compare(a.Index, b.Index) })
	for _, b := range bans {
		d.numbers(b.Index, uint64(b.Node), uint64(b.Until), uint64(b.Kind))
		d.text(b.Value)
		d.text(b.Reason)
	}
	for _, key := range slices.Sorted(maps.Keys(m.keyValues.byKey)) {
		e := m.keyValues.byKey[key]
		d.numbers(e.Index, uint64(e.Node))
		d.text(key)
		d.text(string(e.Value))
	}
	d.numbers(uint64(m.running.now))
	d.buffer = m.budgets.appendValue(d.buffer)
	d.text(string(m.trust.appendValue(nil)))
	d.numbers(m.claims.serial, m.claims.token, uint64(m.claims.used),
		uint64(m.claims.tickets), uint64(len(m.claims.lapsed)))
	for _, l := range m.claims.lines.All() {
		d.numbers(l.announced, uint64(l.length))
		for t := l.first; t != nil; t = t.next {
			d.text(string(t.owner.appendValue(t.appendValue(nil))))
		}
	}
	for name := range m.sessions.present.All() {
		d.text(name)
	}
	for i := range m.once.queue.Len() {
		d.text(string((*m.once.queue.At(i)).appendValue(nil)))
	}
	d.text(string(m.timers.appendValue(nil)))
	for _, id := range slices.Sorted(maps.Keys(m.timers.byID)) {
		d.text(string(m.timers.byID[id].appendValue(nil)))
	}
	for _, id := range slices.Sorted(maps.Keys(m.ownerships.byID)) {
		o := m.ownerships.byID[id]
		d.text(string(o.appendValue(nil)))
		d.numbers(uint64(o.term), uint64(len(o.values)), o.values[0].Index)
	}
	var quotas []string
	for _, a := range m.accounts.byHolder {
		if a.quota != nil {
			quotas = append(quotas, string(a.quota.appendValue(nil)))
		}
	}
	for _, q := range slices.Sorted(slices.Values(quotas)) {
		d.text(q)
	}
	d.flush()
	var sum [sha256.Size]byte
	d.hash.Sum(sum[:0])
	return sum
}

// Raise makes it a machine of that level.
func (m *Machine) Raise(level int) { m.raise(uint64(level)) }

// DeliveryOverhead is what a delivery counts from level 6 on.
const DeliveryOverhead = deliveryOverhead

// stateDigest gathers fields. Each says by itself where it ends, and each list how long it is.
type stateDigest struct {
	hash   hash.Hash
	buffer []byte
}

func (d *stateDigest) flush() {
	d.hash.Write(d.buffer)
	d.buffer = d.buffer[:0]
}

func (d *stateDigest) numbers(fields ...uint64) {
	for _, n := range fields {
		d.buffer = binary.BigEndian.AppendUint64(d.buffer, n)
	}
}

func (d *stateDigest) bits(fields ...bool) {
	for _, b := range fields {
		d.buffer = append(d.buffer, bit(b, 1))
	}
}

func (d *stateDigest) text(s string) { d.buffer = appendString(d.buffer, s) }

// message adds a message behind its length; nil is none.
func (d *stateDigest) message(m *Message) {
	var encoded []byte
	if m != nil {
		encoded = m.append(nil)
	}
	d.text(string(encoded))
}

// body adds which of the bodies it is; its message stands elsewhere.
func (d *stateDigest) body(b *body) {
	if b == nil {
		d.numbers(0)
		return
	}
	d.numbers(b.id)
}

func (d *stateDigest) conn(c Conn) { d.numbers(uint64(c.Node), c.Incarnation, c.Number) }

func (d *stateDigest) session(s *session) {
	d.text(s.client)
	d.text(s.user)
	d.conn(s.conn)
	d.bits(s.connected, s.persistent, s.anonymous, s.scoped)
	d.conn(s.overtaken)
	d.numbers(s.connectedAt)
	d.text(string(s.willInstructions.appendPrefix(nil)))
	d.numbers(s.createdAt, uint64(s.expiry), uint64(s.willDelay), uint64(s.willAt.at), uint64(s.endAt.at))
	d.message(s.will)
	d.text(string(s.willCheck().append(nil)))
	d.numbers(uint64(len(s.subscriptions)))
	for _, filter := range slices.Sorted(maps.Keys(s.subscriptions)) {
		d.text(filter)
		d.subscription(s.subscriptions[filter].subscriptionOptions)
	}
	ids := s.unreleasedIDs()
	d.numbers(uint64(len(ids)))
	for _, id := range ids {
		d.numbers(uint64(id))
	}
	d.queue(&s.queue)
	for _, c := range s.cursors {
		d.text(c.sub.filter)
		d.text(c.after)
		d.numbers(c.index, c.next, c.end, uint64(c.options.id), uint64(c.options.qos))
		d.bits(c.options.noLocal, c.options.order, c.options.sender)
	}
}

func (d *stateDigest) subscription(s subscriptionOptions) {
	d.numbers(uint64(s.id), uint64(s.qos))
	d.bits(s.noLocal, s.retainAsPublished, s.order, s.sender)
	if s.snapshot { // the digests of released levels stay the same
		d.bits(true)
	}
}

func (d *stateDigest) queue(q *queue) {
	d.numbers(q.next, q.implied, q.offered, uint64(q.live))
	for number, p := range q.from(0) {
		d.numbers(number, uint64(p.body.time), uint64(p.qos), uint64(len(p.ids())))
		for _, id := range p.ids() {
			d.numbers(uint64(id))
		}
		d.bits(p.retain, p.received, p.replayed, p.order, p.sender)
		d.numbers(p.body.position.Index, uint64(p.body.position.Gaps), uint64(p.body.position.Number))
		d.text(p.group())
		d.message(p.body.message)
		d.body(p.body)
		d.buffer = appendHolder(d.buffer, p.body.sender)
		d.buffer = appendRecalledBy(d.buffer, p.body.recalledBy)
	}
}

func (d *stateDigest) group(g *group) {
	d.text(g.name)
	d.numbers(uint64(g.next), uint64(len(g.members)))
	for _, to := range g.members {
		d.text(to.session.client)
		d.subscription(to.subscriptionOptions)
	}
}

// InUse reports whether there are followers, or invitations that are valid at a consensus time.
func (t *FollowerTable) InUse(now int64) bool {
	return len(t.Followers) > 0 || slices.ContainsFunc(t.Invitations, func(v Invitation) bool { return v.Valid(now) })
}
