package driver

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// answer sends the events that a peer requested, plus any of their ancestors that the peer is not
// known to have, parents first.
//
// If that is too much for one message, the oldest events are sent, because the peer can insert them
// at once. But the peer may already have those old events if it reported later tips (its newest
// events of each creator) that are unknown here, or if it repeats its request after receiving them.
// It would then get the same events again and again. So in these two cases the peer gets the
// requested events, which it certainly lacks, and their nearest ancestors.
func (d *Driver) answer(peer int, m *event.Message) {
	unknown := d.unknownChains(peer, m.Tips)
	list := d.eventsToAnswer(peer, m)

	limit := min(cmp.Or(m.Limit, event.MaxMessage), d.limits.MessageBytes, event.MaxReplyParents*parentSize)
	part := d.fitMessage(list, limit)
	truncated := len(part) < len(list)
	if truncated && (mayHaveSome(m.Tips, unknown, part) || part[0].handed.has(peer)) {
		slices.SortFunc(list, d.byNeed)
		part = d.fitMessage(list, limit)
		slices.SortFunc(part, byIndex)
	}

	d.recordAnswer(peer, part, m.Limit > 0)
	if m.Limit == 0 { // the peer's program knows no replies
		d.sendEvents(peer, part)
		return
	}

	reply := &event.Message{Reply: true}
	for _, v := range part {
		reply.Events = append(reply.Events, v.event)
		d.noteSent(v, peer)
	}
	d.send(peer, reply)
}

// eventsToAnswer returns the requested events and those ancestors that the peer is not known to
// have and was not sent recently, parents first.
func (d *Driver) eventsToAnswer(peer int, m *event.Message) (list []*vertex) {
	var wanted []*vertex
	for _, id := range m.Want {
		if v := d.window.byID[id]; v != nil {
			wanted = append(wanted, v)
			v.wanted = d.visit + 1 // the number of the walk below
		}
	}
	if slices.ContainsFunc(wanted, func(v *vertex) bool { return v.known.has(peer) }) {
		d.window.resetKnown(peer, m.Tips)
	}

	// Events that went stale on their way are not known to the peer, but are of no use to it
	// any more.
	keepsUp := slices.ContainsFunc(m.Tips, func(t event.Tip) bool {
		v := d.window.byID[t.ID]
		return v != nil && v.event.BirthRound+behindRounds >= d.engine.Pending()
	})

	d.walk(wanted, func(v *vertex) bool {
		explicit := v.wanted == d.visit
		needless := v.known.has(peer) || keepsUp && v.ancient
		if needless && !explicit {
			return false
		}
		if (explicit || !d.wasSent(v, peer)) && !d.stillPushing(v, peer) {
			list = append(list, v)
		}
		return true
	})

	slices.SortFunc(list, byIndex)
	return list
}

// creatorsOfUnknownTips returns the creators for which all of the given tips are unknown to
// this node.
func (d *Driver) creatorsOfUnknownTips(tips []event.Tip) (creators members) {
	for _, t := range tips {
		if t.Creator < len(d.peers) {
			creators.add(t.Creator)
		}
	}
	for _, t := range tips {
		if d.window.byID[t.ID] != nil {
			creators.remove(t.Creator)
		}
	}
	return creators
}

// mayHaveSome reports whether a peer may already have some of the events: one of them is by a
// creator in unknown (this node knows none of the peer's tips of that creator), and its sequence
// number is not above those of all these tips. A lower tip does not count: it is usual for a peer
// that lags, and is unknown only because this node has dropped that old event.
func mayHaveSome(tips []event.Tip, unknown members, events []*vertex) bool {
	var highest [event.MaxMembers]uint64
	for _, t := range tips {
		highest[t.Creator] = max(highest[t.Creator], t.Seq)
	}
	return slices.ContainsFunc(events, func(v *vertex) bool {
		return unknown.has(v.event.Creator) && v.event.Seq <= highest[v.event.Creator]
	})
}

// byNeed sorts the events that the current request names first, from old to new, and then all other
// events, from new to old.
func (d *Driver) byNeed(a, b *vertex) int {
	aWanted, bWanted := a.wanted == d.visit, b.wanted == d.visit
	switch {
	case aWanted && bWanted:
		return byIndex(a, b)
	case aWanted:
		return -1
	case bWanted:
		return 1
	}
	return byIndex(b, a)
}

// fitMessage returns the longest prefix of the list that fits into one message of limit bytes.
// The first event is included however large it is.
func (d *Driver) fitMessage(list []*vertex, limit int) []*vertex {
	size := 0
	for i, v := range list {
		size += sizeOf(v.event)
		if i >= d.limits.MessageEvents || i > 0 && size > limit {
			return list[:i]
		}
	}
	return list
}

// recordAnswer records events that are sent to a peer on request. A correct peer seldom requests
// an event twice: only if the connection was lost, or if the event arrived too late or too early
// to be kept.
func (d *Driver) recordAnswer(peer int, list []*vertex, packed bool) {
	p := &d.peers[peer]
	for _, v := range list {
		size := uint64(sizeOf(v.event))
		if packed {
			size = uint64(packedOverhead + len(v.event.Payload))
		}
		p.handed += size
		if v.handed.has(peer) {
			p.repeated += size
		}
		v.handed.add(peer)
	}
}

// Handed returns approximately how many bytes were sent to a peer on request since the start (all),
// and how many of those bytes had been sent to it before (again).
func (d *Driver) Handed(peer int) (all, again uint64) {
	return d.peers[peer].handed, d.peers[peer].repeated
}
