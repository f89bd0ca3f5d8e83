package replica

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// The flags of a session's record.
const (
	sessionConnected = 1 << iota
	sessionPersistent
	sessionWill
	sessionUrgent // a client may be waiting for the effects of the session's end
	sessionOvertook
	sessionUser
	sessionAnonymous
	sessionConnectedAt // the record has session.connectedAt, and the will may have instructions
)

// The flags of a queued delivery's record. The two lowest bits are the QoS.
const (
	queuedRetain = 1 << (iota + 2)
	queuedReceived
	queuedReplayed
	queuedOrder
	queuedSender
	queuedReserved
)

func appendSessionKey(dst []byte, kind byte, s *session) []byte {
	dst = append(dst, kind)
	return binary.BigEndian.AppendUint64(dst, s.createdAt)
}

func (m *meta) AppendKey(dst []byte) []byte { return append(dst, record.KindMeta) }

func (m *meta) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst,
		m.step.Index,
		uint64(m.step.Time),
		m.bodies,
	)
	if m.step.Level > level.First { // the record at level 1 has neither the level nor the gaps field
		dst = codec.AppendNumbers(dst, m.step.Level, uint64(m.step.Gaps))
	}
	if m.step.Level >= level.SparedSessions {
		dst = codec.AppendNumbers(dst, uint64(m.step.GapHours), uint64(m.step.Outages))
	}
	return m.appendMembers(dst)
}

func (n *node) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindMember)
	return binary.BigEndian.AppendUint64(dst, uint64(n.number))
}

func (n *node) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst, uint64(n.number))
	if n.expected > 0 {
		dst = command.AppendExpectation(dst, n.expected)
	}

	dst = codec.AppendNumbers(dst, n.incarnation, n.next)
	for _, member := range n.suspectedBy {
		dst = binary.AppendUvarint(dst, uint64(member))
	}
	return dst
}

func (b *body) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindBody)
	return binary.BigEndian.AppendUint64(dst, b.id)
}

func (b *body) AppendValue(dst []byte) []byte {
	dst = appendRecalledBy(dst, b.recalledBy)
	dst = account.AppendHolder(dst, b.sender)
	dst = appendWithPosition(dst, b.position, b.id, uint64(b.time))
	return b.message.AppendTo(dst)
}

func (e *retainedEntry) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindRetained)
	return record.AppendName(dst, e.Message.Topic)
}

func (e *retainedEntry) AppendValue(dst []byte) []byte {
	id := uint64(0) // 0 means that there is no body
	if e.body != nil {
		id = e.body.id
	}

	dst = account.AppendHolder(dst, e.account)
	dst = appendNumber(dst, e.Number)
	if e.Gaps != 0 { // a leading 0 marks this field, since Index is never 0
		dst = codec.AppendNumbers(dst, 0, uint64(e.Gaps))
	}
	dst = codec.AppendNumbers(dst,
		e.Index,
		uint64(e.Time),
		id,
	)
	dst = e.appendOwnership(dst)
	if e.bid != 0 { // a leading 0 marks this field, since a client ID is never empty
		dst = codec.AppendNumbers(dst, 0, uint64(e.bid))
	}
	dst = codec.AppendString(dst, e.ClientID)
	return e.Message.AppendTo(dst)
}

func (s *session) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindSession)
	return record.AppendName(dst, s.client)
}

func (s *session) AppendValue(dst []byte) []byte {
	flags := codec.Bit(s.connected, sessionConnected) |
		codec.Bit(s.persistent, sessionPersistent) |
		codec.Bit(s.will != nil, sessionWill) |
		codec.Bit(s.endAt.urgent, sessionUrgent) |
		codec.Bit(s.hasOvertaken(), sessionOvertook) |
		codec.Bit(s.user != "", sessionUser) |
		codec.Bit(s.anonymous, sessionAnonymous) |
		codec.Bit(s.hasDetails(), sessionConnectedAt)

	dst = append(dst, flags)
	dst = codec.AppendNumbers(dst,
		s.createdAt,
		uint64(s.conn.Node),
		s.conn.Incarnation,
		s.conn.Number,
		uint64(s.expiry),
		uint64(s.willDelay),
		s.storedWillAt(),
		uint64(s.endAt.at),
		s.queue.next-s.queue.implied,
		s.queue.offered,
	)
	dst = codec.AppendString(dst, s.client)
	dst = command.AppendUser(dst, s.user)

	if s.hasOvertaken() {
		dst = codec.AppendNumbers(dst,
			uint64(s.overtaken.Node),
			s.overtaken.Incarnation,
			s.overtaken.Number,
		)
	}
	if s.hasDetails() {
		dst = s.appendDetails(dst)
	}
	if s.will != nil {
		dst = s.will.AppendTo(dst)
	}
	return dst
}

func (sub *storedSubscription) AppendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, record.KindSubscription, sub.session)
	return record.AppendName(dst, sub.filter)
}

func (sub *storedSubscription) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst,
		sub.session.createdAt,
		sub.joined,
		uint64(sub.id),
	)
	dst = new(sub.view()).AppendTo(dst)
	if sub.suspended {
		dst = append(dst, 1)
	}
	return dst
}

func (p *page) AppendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, record.KindPage, p.session)
	return append(dst, p.number)
}

func (p *page) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst, p.session.createdAt)
	dst = append(dst, p.number)
	for _, word := range p.ids {
		dst = binary.BigEndian.AppendUint64(dst, word)
	}
	return p.checksums.append(dst)
}

func (p *pending) flags() byte {
	return p.qos |
		codec.Bit(p.retain, queuedRetain) |
		codec.Bit(p.received, queuedReceived) |
		codec.Bit(p.replayed, queuedReplayed) |
		codec.Bit(p.order, queuedOrder) |
		codec.Bit(p.sender, queuedSender) |
		codec.Bit(p.room == inReserve, queuedReserved)
}

func (p *pending) appendIDs(dst []byte) []byte {
	for _, id := range p.ids() {
		dst = binary.AppendUvarint(dst, uint64(id))
	}
	return dst
}

func (g *group) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindGroup)
	return record.AppendName(dst, g.name)
}

func (g *group) AppendValue(dst []byte) []byte {
	dst = codec.AppendNumbers(dst, uint64(g.next))
	dst = codec.AppendString(dst, g.name)
	if index := max(g.newcomers, g.holder); index > 0 { // a group uses only one of them
		dst = codec.AppendNumbers(dst, index)
	}
	return dst
}
