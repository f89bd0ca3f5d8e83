package replica

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
)

func (s Start) append(dst []byte) []byte {
	return appendNumbers(dst,
		s.Index,
		uint64(s.Number),
		uint64(s.Time),
	)
}

func (d *decoder) start() Start {
	d.check(d.level >= level.History, "history is not supported at this machine level")
	return Start{
		Index:  d.Uvarint(),
		Number: d.uint32(),
		Time:   int64(d.Uvarint()),
	}
}

// appendHead appends the part of a Subscribe's encoding that comes before the
// subscription identifier.
func (s *Subscribe) appendHead(dst []byte) []byte {
	if s.From == nil {
		return appendHead(dst, kindSubscribe, s.Connection)
	}
	dst = append(dst, kindSubscribeFrom)
	dst = s.From.append(dst)
	return appendNumbers(dst, s.Connection)
}

func (d *decoder) subscribeFrom() *Subscribe {
	from := d.start()
	s := d.subscribe()
	s.From = &from

	if slices.ContainsFunc(s.Subscriptions, func(one Subscription) bool { return shared(one.Filter) }) {
		d.Fail("a shared subscription cannot read the history")
	}
	return s
}

// Append implements Command.
func (r *Recall) Append(dst []byte) []byte {
	dst = appendHead(dst, kindRecall, r.Connection)
	dst = appendNumbers(dst, r.Version)
	dst = r.To.append(dst)
	dst = append(dst, bit(r.Near, 1))
	return appendPast(dst, r.Messages)
}

func (d *decoder) recall() *Recall {
	r := &Recall{
		Connection: d.connection(),
		Version:    d.Uvarint(),
		To:         d.start(),
		Near:       d.bool(),
	}
	r.Messages = d.past(r.To, MaxRecall)
	return r
}

func appendPast(dst []byte, messages []Past) []byte {
	var message []byte
	for _, p := range messages {
		message = p.Message.append(message[:0])
		dst = appendNumbers(dst,
			p.Index,
			uint64(p.Number),
			uint64(p.Gaps),
			uint64(p.Time),
		)
		dst = appendString(dst, p.ClientID)
		dst = binary.AppendUvarint(dst, uint64(len(message)))
		dst = append(dst, message...)
	}
	return dst
}

// past reads the rest of the input as messages of the history. They must be in ascending order, and
// before the stream position given by the argument end.
func (d *decoder) past(end Start, most int) (messages []Past) {
	last := Start{Number: math.MaxUint32} // before the first message of index 1
	for d.more() {
		p := Past{Message: &Message{}}
		p.Index = d.Uvarint()
		p.Number = d.uint32()
		p.Gaps = int64(d.Uvarint())
		p.Time = int64(d.Uvarint())
		p.ClientID = string(d.Block(math.MaxUint16))
		message := d.Block(MaxCommand)

		// A message extends to the end of the input, so narrow the input to its block.
		rest := d.Rest
		d.Rest = message
		d.message(p.Message)
		d.Rest = rest

		d.check(p.Start().after(last), "history messages are out of order")
		d.check(end.after(p.Start()), "a history message is beyond the end of its range")
		d.check(len(messages) < most, "too many history messages")

		last = p.Start()
		messages = append(messages, p)
	}
	return messages
}

// recalledMark begins the record of a body that a Recall has supplied. No other body begins so: it
// would be holderMark with the unknown holder, which is never stored.
var recalledMark = []byte{0, 0, 0, 0}

func appendRecalledBy(dst []byte, by *recaller) []byte {
	if by == nil {
		return dst
	}
	dst = append(dst, recalledMark...)
	return appendNumbers(dst, uint64(by.node), by.era)
}

// recalledBy reads what appendRecalledBy wrote, and returns nil if it wrote nothing.
func (l *loader) recalledBy() *recaller {
	rest, marked := bytes.CutPrefix(l.Rest, recalledMark)
	if !marked || l.machine.level < level.OwnRecalls {
		return nil
	}

	l.Rest = rest
	node := l.nodeNumber()
	if follower.Is(node) {
		return &recaller{node, l.pastIndex()}
	}

	by := recaller{node, l.Uvarint()}
	restored := by == formerCluster && l.machine.level >= level.Trust
	l.check(restored || by.era <= l.machine.switches, "a message was recalled under a future list of members")
	return &by
}

func (b *bookmark) appendKey(dst []byte) []byte {
	return appendSessionKey(dst, recordBookmark, b.session)
}

// implicitMark stands for the number of live subscriptions in an implicit bookmark, which has none.
const implicitMark = 127

func (b *bookmark) appendValue(dst []byte) []byte {
	live := uint64(len(b.live))
	if b.implicit {
		live = implicitMark
	}
	dst = appendNumbers(dst,
		b.session.createdAt,
		b.version,
		b.parks,
		live,
		uint64(len(b.live)+len(b.reading)),
	)
	if b.short != nil {
		return b.short.append(dst)
	}

	for _, filter := range b.live {
		dst = appendString(dst, filter)
	}
	for _, one := range b.reading {
		dst = appendString(dst, one.Filter)
		dst = one.From.append(dst)
	}
	return appendPast(dst, b.parked)
}

func (l *loader) bookmark() record {
	m := l.machine
	b := &bookmark{
		session: l.sessionRef(),
		version: l.pastIndex(),
	}
	parks := l.Uvarint()
	live := l.Uvarint()
	count := l.Uvarint()
	if live == implicitMark {
		l.require(level.Backlogs)
		b.implicit = true
		live = 0
	}
	if b.implicit && count == 0 && l.Err == nil {
		l.check(parks == 0, "a short bookmark buffers messages")
		return l.shortBookmark(b)
	}

	l.require(level.History)
	l.check(count > 0, "a bookmark has no subscriptions")
	l.check(count <= MaxBehind, "a bookmark has too many subscriptions")
	l.check(live <= count, "a bookmark has more live subscriptions than subscriptions")
	if l.Err != nil {
		return nil
	}

	for i := range count {
		h := b.session.subscriptions[string(l.Block(math.MaxUint16))]
		if !l.check(h != nil, "a bookmark names a missing subscription") {
			return nil
		}
		l.check(h.joined == 0, "a bookmark names a shared subscription")
		l.check(!slices.Contains(b.live, h.filter), "a bookmark names a subscription twice")
		if l.Err != nil {
			return nil
		}

		if i < live {
			b.live = append(b.live, h.filter)
			continue
		}
		b.reading = b.reading.With(h.behind(l.start()))
		m.sessions.filters.Unsubscribe(h.filter, b.session)
	}
	b.session.bookmark = b

	if parks > 0 {
		m.startParking(b, parks)
		parked := l.past(Start{Index: m.index + 1}, maxParked/levelOverhead)
		for _, p := range parked {
			added := m.parking.add(b, p)
			l.check(added, "too many bytes of buffered messages")
		}
	}
	return b
}

// shortBookmark reads the rest of a bookmark that lists no subscriptions.
func (l *loader) shortBookmark(b *bookmark) record {
	b.short = new(l.start())
	count := len(b.session.historyFilters())
	l.check(count > 0 && count <= MaxBehind, "a short bookmark has no subscriptions, or too many")
	if l.Err != nil {
		return nil
	}

	b.session.bookmark = b
	return b
}
