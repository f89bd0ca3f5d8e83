package replica

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

func (s Start) append(dst []byte) []byte {
	return appendNumbers(dst, s.Index, uint64(s.Number), uint64(s.Time))
}

func (d *decoder) start() Start {
	d.check(d.level >= level.History, "history is not supported at this machine level")
	return Start{d.Uvarint(), d.uint32(), int64(d.Uvarint())}
}

// appendHead appends the part of a Subscribe's encoding that comes before the
// subscription identifier.
func (s *Subscribe) appendHead(dst []byte) []byte {
	if s.From == nil {
		return appendHead(dst, kindSubscribe, s.Connection)
	}
	return appendNumbers(s.From.append(append(dst, kindSubscribeFrom)), s.Connection)
}

func (d *decoder) subscribeFrom() *Subscribe {
	from, s := d.start(), d.subscribe()
	s.From = &from
	if slices.ContainsFunc(s.Subscriptions, func(one Subscription) bool { return shared(one.Filter) }) {
		d.Fail("a shared subscription cannot read the history")
	}
	return s
}

// Append implements Command.
func (r *Recall) Append(dst []byte) []byte {
	dst = r.To.append(appendNumbers(appendHead(dst, kindRecall, r.Connection), r.Version))
	return appendPast(append(dst, bit(r.Near, 1)), r.Messages)
}

func (d *decoder) recall() *Recall {
	r := &Recall{Connection: d.connection(), Version: d.Uvarint(), To: d.start(), Near: d.flags(2) != 0}
	r.Messages = d.past(r.To, MaxRecall)
	return r
}

func appendPast(dst []byte, messages []Past) []byte {
	var message []byte
	for _, p := range messages {
		message = p.Message.append(message[:0])
		dst = appendString(appendNumbers(dst, p.Index, uint64(p.Number), uint64(p.Gaps), uint64(p.Time)), p.ClientID)
		dst = append(binary.AppendUvarint(dst, uint64(len(message))), message...)
	}
	return dst
}

// past reads the rest of the input as messages of the history. They must be in ascending order, and
// before the stream position given by the argument end.
func (d *decoder) past(end Start, most int) (messages []Past) {
	for last := (Start{Number: math.MaxUint32}); d.Err == nil && len(d.Rest) > 0; {
		p := Past{
			Position: Position{Index: d.Uvarint(), Number: d.uint32(), Gaps: int64(d.Uvarint())},
			Time:     int64(d.Uvarint()),
			Message:  &Message{},
		}
		p.ClientID = string(d.Block(math.MaxUint16))
		message := d.Block(MaxCommand)
		rest := d.Rest
		d.Rest = message
		d.message(p.Message)
		d.check(p.Start().after(last) && end.after(p.Start()) && len(messages) < most,
			"history messages are out of order, out of range or too many")
		d.Rest = rest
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
	return appendNumbers(append(dst, recalledMark...), uint64(by.member), by.switches)
}

// recalledBy reads what appendRecalledBy wrote, and returns nil if it wrote nothing.
func (l *loader) recalledBy() *recaller {
	rest, marked := bytes.CutPrefix(l.Rest, recalledMark)
	if !marked || l.machine.level < level.OwnRecalls {
		return nil
	}
	l.Rest = rest
	return &recaller{member: l.node(), switches: l.AtMost(l.machine.switches)}
}

func (b *bookmark) appendKey(dst []byte) []byte {
	return appendSessionKey(dst, recordBookmark, b.session)
}

func (b *bookmark) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, b.session.createdAt, b.version, b.parks,
		uint64(len(b.live)), uint64(len(b.live)+len(b.reading)))
	for _, filter := range b.live {
		dst = appendString(dst, filter)
	}
	for _, one := range b.reading {
		dst = one.From.append(appendString(dst, one.Filter))
	}
	return appendPast(dst, b.parked)
}

func (l *loader) bookmark() record {
	m := l.machine
	b := &bookmark{session: l.sessionRef(), version: l.pastIndex()}
	parks := l.Uvarint()
	live := l.Uvarint()
	count := l.Uvarint()
	if !l.check(m.level >= level.History && live <= count && count > 0 && count <= MaxBehind,
		"a bookmark has a wrong number of subscriptions, or is below machine level 6") {
		return nil
	}
	for i := range count {
		h := b.session.subscriptions[string(l.Block(math.MaxUint16))]
		if !l.check(h != nil && h.joined == 0 && !slices.Contains(b.live, h.filter),
			"a bookmark names a missing, shared or repeated subscription") {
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
		for _, p := range l.past(Start{Index: m.index + 1}, maxParked/levelOverhead) {
			l.check(m.parking.add(b, p), "too many bytes of buffered messages")
		}
	}
	return b
}
