package replica

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/admission"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Digest returns a SHA-256 over the state in a canonical form: equal on two machines iff their
// states are. It reads the whole state, and knows nothing of records: what Hash must agree with.
func (m *Machine) Digest() [sha256.Size]byte {
	d := stateDigest{hash: sha256.New()}
	var bans []*effect.BanEntry
	d.numbers(m.step.Index, uint64(m.step.Time), m.meta.bodies, m.step.Level, uint64(m.step.Gaps),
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
		d.buffer = account.AppendHolder(d.buffer, e.account)
		d.message(e.Message)
		d.body(e.body)
		d.flush()
	}
	m.bans.Each(func(b *effect.BanEntry) { bans = append(bans, b) })
	slices.SortFunc(bans, func(a, b *effect.BanEntry) int { return cmp.Compare(a.Index, b.Index) })
	for _, b := range bans {
		d.numbers(b.Index, uint64(b.Node), uint64(b.Until), uint64(b.Kind))
		d.text(b.Value)
		d.text(b.Reason)
	}
	entries := map[string]*effect.KeyValue{}
	m.Entries(func(e *effect.KeyValue) { entries[e.Key] = e })
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		e := entries[key]
		d.numbers(e.Index, uint64(e.Node))
		d.text(key)
		d.text(string(e.Value))
	}
	d.numbers(uint64(m.step.Running))
	d.buffer = m.budgets.AppendValue(d.buffer)
	d.text(string(m.trust.AppendValue(nil)))
	counts := m.Counts()
	d.numbers(uint64(m.claims.Used()), uint64(counts.ClaimsWaiting), uint64(counts.ClaimsVacant))
	d.part(m.claims.EachRecord)
	for _, t := range recordsOf(m.claims.EachRecord, record.KindTicket) {
		d.numbers(peek(t, "serial").Uint(), peek(t, "line.announced").Uint(), uint64(peek(t, "line.length").Int()))
	}
	for name := range m.sessions.present.All() {
		d.text(name)
	}
	m.once.EachRecord(func(id record.Record) { d.text(string(id.AppendValue(nil))) })
	d.part(m.timers.EachRecord)
	for _, id := range slices.Sorted(maps.Keys(m.ownerships.byID)) {
		o := m.ownerships.byID[id]
		d.text(string(o.AppendValue(nil)))
		d.numbers(uint64(o.term), uint64(len(o.values)), o.values[0].Index)
	}
	d.part(m.accounts.EachRecord)
	d.flush()
	var sum [sha256.Size]byte
	d.hash.Sum(sum[:0])
	return sum
}

// Raise makes it a machine of that level.
func (m *Machine) Raise(level int) { m.raise(uint64(level)) }

// DeliveryOverhead is what a delivery counts from level 6 on.
const DeliveryOverhead = limit.DeliveryOverhead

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
		d.buffer = append(d.buffer, codec.Bit(b, 1))
	}
}

func (d *stateDigest) text(s string) { d.buffer = codec.AppendString(d.buffer, s) }

// message adds a message behind its length; nil is none.
func (d *stateDigest) message(m *command.Message) {
	var encoded []byte
	if m != nil {
		encoded = m.AppendTo(nil)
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

func (d *stateDigest) conn(c command.Conn) { d.numbers(uint64(c.Node), c.Incarnation, c.Number) }

func (d *stateDigest) session(s *session) {
	d.text(s.client)
	d.text(s.user)
	d.conn(s.conn)
	d.bits(s.connected, s.persistent, s.anonymous, s.scoped)
	d.conn(s.overtaken)
	d.numbers(s.connectedAt)
	d.text(string(s.willInstructions.AppendPrefix(nil)))
	d.numbers(s.createdAt, uint64(s.expiry), uint64(s.willDelay), uint64(s.willAt.at), uint64(s.endAt.at))
	d.message(s.will)
	d.text(string(s.willCheck().AppendTo(nil)))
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
		d.buffer = account.AppendHolder(d.buffer, p.body.sender)
		d.buffer = appendRecalledBy(d.buffer, p.body.recalledBy)
	}
}

func (d *stateDigest) group(g *group) {
	d.text(g.name)
	d.numbers(uint64(g.next), uint64(len(g.members)))
	for _, to := range g.members {
		d.text(to.session.client)
		d.subscription(to.subscriptionOptions)
		if to.suspended { // the digests of released levels stay the same
			d.bits(true)
		}
	}
	if g.holder > 0 {
		d.numbers(g.holder)
	}
	if g.newcomers > 0 {
		d.numbers(g.newcomers)
	}
}

// InUse reports whether there are followers, or invitations that are valid at a consensus time.
func (t *FollowerTable) InUse(now int64) bool {
	return len(t.Followers) > 0 ||
		slices.ContainsFunc(t.Invitations, func(v admission.Invitation) bool { return v.Valid(now) })
}
