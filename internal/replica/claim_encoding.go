package replica

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// appendPrefix appends the lease as the prefix of a Subscribe. It appends nothing if the lease
// is nil.
func (l *Lease) appendPrefix(dst []byte) []byte {
	if l == nil {
		return dst
	}
	return l.append(append(dst, kindClaim))
}

func (l *Lease) append(dst []byte) []byte {
	return appendNumbers(append(dst, bit(l.Fixed, 1)), uint64(l.Length))
}

func (d *decoder) lease() Lease {
	d.require(level.Claims)
	return Lease{Fixed: d.flags(2) != 0, Length: time.Duration(d.AtMost(uint64(MaxLease)))}
}

// claiming reads a lease and the Subscribe that it belongs to.
func (d *decoder) claiming() Command {
	lease := d.lease()
	if kind := d.Byte(); kind == kindSubscribe || kind == kindJoin {
		if s, ok := d.fields(kind).(*Subscribe); ok && d.Err == nil {
			s.Lease = &lease
			return s
		}
	}
	d.Fail("a lease is not followed by a subscription")
	return nil
}

// append appends nothing if the closure is nil.
func (c *Closure) append(dst []byte) []byte {
	if c == nil {
		return dst
	}
	return appendNumbers(append(dst, bit(c.ByClient, 1)), uint64(c.Silence))
}

func (d *decoder) closure() *Closure {
	d.require(level.Claims)
	return &Closure{ByClient: d.flags(2) != 0, Silence: time.Duration(d.AtMost(uint64(MaxLease)))}
}

// claimEvent adds a checksum of the event.
func (d *digest) claimEvent(e *ClaimEvent) {
	start := len(d.buffer)
	d.numbers(uint64(e.Kind), uint64(e.Conn.Node), e.Conn.Incarnation, e.Conn.Number, e.Token)
	d.buffer = appendString(d.buffer, e.Name)
	d.buffer = binary.BigEndian.AppendUint32(d.buffer[:start], crc32.Checksum(d.buffer[start:], castagnoli))
}

func (*claimTable) appendKey(dst []byte) []byte { return append(dst, recordClaims) }

func (all *claimTable) appendValue(dst []byte) []byte {
	return appendNumbers(dst, all.serial, all.token)
}

func (l *loader) claims() record {
	all := &l.machine.claims
	all.serial, all.token = l.Uvarint(), l.Uvarint()
	l.check(l.machine.level >= level.Claims && all.serial > 0, "claims")
	l.claimants = map[uint64]*claimant{}
	return all
}

// claimSerial reads the number of a ticket (a place in the waiting line for a claim) or of a
// claimant (a connection that has tickets).
func (l *loader) claimSerial() uint64 {
	serial := l.Uvarint()
	l.check(serial > 0 && serial <= l.machine.claims.serial, "number of a claim")
	return serial
}

func (c *claimant) appendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(append(dst, recordClaimant), c.serial)
}

func (c *claimant) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, c.serial, uint64(c.conn.Node), c.conn.Incarnation, c.conn.Number)
	return appendString(appendString(append(dst, bit(c.connected, 1)), c.client), c.user)
}

func (l *loader) claimant() record {
	m := l.machine
	c := &claimant{serial: l.claimSerial(), conn: Conn{l.node(), l.Uvarint(), l.Uvarint()}, connected: l.flags(2) != 0}
	c.client, c.user = l.client(), string(l.Block(MaxUser))
	n := m.members.nodes[c.conn.Node]
	s := n.connections[c.conn.Number]
	l.check(c.conn == Conn{} ||
		c.conn.Number > 0 && c.conn.Incarnation == n.incarnation && n.claimants[c.conn.Number] == nil,
		"claimant's connection")
	if !l.check(!c.connected || s != nil && s.client == c.client && s.user == c.user, "claimant without a connection") {
		return nil
	}
	m.addClaimant(c)
	l.claimants[c.serial] = c
	l.unused++
	return c
}

// appendKey appends the ticket's number, so that Load reads each line in order.
func (t *ticket) appendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(append(dst, recordTicket), t.serial)
}

func (t *ticket) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, t.serial, t.owner.serial, t.token, t.index, uint64(t.since), uint64(t.until))
	return appendString(t.lease.append(dst), t.line.name())
}

func (l *loader) ticket() record {
	m := l.machine
	t := &ticket{
		serial: l.claimSerial(),
		owner:  l.claimants[l.Uvarint()],
		token:  l.AtMost(m.claims.token),
		index:  l.AtMost(m.index),
		since:  l.time(),
	}
	until := l.time()
	t.lease = l.lease()
	name := string(l.Block(MaxClaimName))
	if !l.check(t.owner != nil && ValidClaimName(name) && t.owner.tickets[name] == nil, "ticket") {
		return nil
	}
	l.unused -= oneIf(len(t.owner.tickets) == 0)
	m.addTicket(t, name)
	l.check((t.token > 0) == (t.prev == nil), "a holder that is not first in line")
	l.check(t.owner.connected && until == 0 || !t.owner.connected && until > 0 && t.token > 0, "lapse of a ticket")
	l.check(m.claims.used <= m.limits.Claims && len(t.owner.tickets) <= m.limits.SessionSubscriptions,
		"too many claims")
	if until > 0 {
		m.keepVacant(t, until)
	} else if t.prev == nil {
		t.line.announced = t.token
	}
	return t
}

// claims passes all records of claims to f.
func (w *walk) claims(all *claimTable) {
	w.emit(all)
	seen := map[*claimant]bool{}
	for _, l := range all.lines.All() {
		for t := l.first; t != nil; t = t.next {
			w.emit(t)
			if !seen[t.owner] {
				seen[t.owner] = true
				w.emit(t.owner)
			}
		}
	}
}
