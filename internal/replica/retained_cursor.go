package replica

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// cursor records how far a new subscription has got in receiving the retained messages. Messages
// that were retained after the SUBSCRIBE are skipped, since the session got them as new messages.
// The cursor reserves one delivery number for every message that was retained at the time of the
// SUBSCRIBE. Deliveries are sent in the order of their numbers, so newer messages wait for the
// retained ones.
type cursor struct {
	recordState
	sub       *storedSubscription
	options   subscriptionOptions // the subscription's options at the time of the SUBSCRIBE
	index     uint64              // index of the SUBSCRIBE
	after     string              // the last topic examined
	next, end uint64              // the reserved delivery numbers from next to end-1 are still unused
}

// PausedReplay is a Subscribe whose retained messages have not all been sent. See Replay.
type PausedReplay struct {
	Index  uint64 // index of the Subscribe
	Number uint64 // the remaining retained messages must be sent before any delivery with this number or a higher one
}

// cost returns the size of the cursor that counts towards Limits.SubscriptionBytes.
func (c *cursor) cost() int { return levelOverhead + len(c.after) }

func (m *Machine) addCursor(c *cursor) {
	s := c.sub.session
	c.sub.cursor, s.cursors = c, append(s.cursors, c)
	m.chargeSubscription(s, c.cost())
	m.changes.touch(c)
}

func (m *Machine) dropCursor(h *storedSubscription) {
	c, s := h.cursor, h.session
	if c == nil {
		return
	}
	i, _ := slices.BinarySearchFunc(s.cursors, c, func(a, b *cursor) int { return cmp.Compare(a.end, b.end) })
	h.cursor, s.cursors = nil, shrunk(slices.Delete(s.cursors, i, i+1))
	m.chargeSubscription(s, -c.cost())
	m.changes.drop(c)
}

// lastCursor returns the session's newest cursor, or nil if it has none.
func (s *session) lastCursor() *cursor {
	if len(s.cursors) == 0 {
		return nil
	}
	return s.cursors[len(s.cursors)-1]
}

// pauses lists the session's Subscribe commands that still have retained messages to send.
func (s *session) pauses() (list []PausedReplay) {
	for i, c := range s.cursors {
		if i == 0 || c.index != s.cursors[i-1].index {
			list = append(list, PausedReplay{c.index, c.next})
		}
	}
	return list
}

func (c *cursor) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordCursor, c.sub.session)
	return binary.BigEndian.AppendUint64(dst, c.end)
}

func (c *cursor) appendValue(dst []byte) []byte {
	o := c.options
	dst = appendNumbers(dst,
		c.sub.session.createdAt,
		c.index,
		c.next,
		c.end,
		uint64(o.id),
	)
	s := Subscription{Filter: c.sub.filter, QoS: o.qos, NoLocal: o.noLocal, Order: o.order, Sender: o.sender}
	dst = s.append(dst)
	return appendString(dst, c.after)
}

func (l *loader) cursor() record {
	s := l.sessionRef()
	c := &cursor{
		index: l.pastIndex(),
		next:  l.Uvarint(),
		end:   l.Uvarint(),
	}
	id := l.uint32()
	sub := l.decoder.subscription()
	c.options = subscriptionOptions{id: id, qos: sub.QoS, noLocal: sub.NoLocal, order: sub.Order, sender: sub.Sender}
	c.after = string(l.Block(math.MaxUint16))

	l.check(id <= maxSubscriptionID, "subscription identifier too large")
	if !l.check(l.machine.level >= level.SlicedReplays, "cursors are not supported at this machine level") {
		return nil
	}

	c.sub = s.subscriptions[sub.Filter]
	if !l.check(c.sub != nil, "a cursor refers to a missing subscription") {
		return nil
	}
	l.check(c.sub.joined == 0, "a shared subscription has a cursor")
	l.check(c.sub.cursor == nil, "a subscription has two cursors")

	unused := c.next
	if last := s.lastCursor(); last != nil {
		l.check(last.index <= c.index && last.end <= c.next, "cursors out of order")
		if last.index == c.index {
			unused = last.end
		}
	}
	for number := range s.queue.from(unused) {
		l.check(number >= c.end, "a delivery has a number that a cursor has reserved")
		break
	}

	l.check(c.next < c.end, "a cursor's range of delivery numbers is empty")
	l.check(c.end <= s.queue.next, "a cursor's delivery numbers were never assigned")
	if l.Err != nil {
		return nil
	}

	l.machine.addCursor(c)
	return c
}
