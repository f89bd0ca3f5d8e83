package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A peer that keeps up gets new own events as outlines (see [event.Message].Outlines), which name
// their parents only by creator and sequence number. An outline waits until these parents have
// arrived. If that takes long, or if they do not give the signed ID because a creator has forked,
// the event is requested like any other, and answers are never outlines.

const (
	// A peer gets outlines while it lags by at most this many own events, so at most this many have
	// to wait.
	maxOutlines = 32

	// A parent that is this many rounds older than its child may have reached others too late to
	// be inserted.
	oldParent = 12
)

// takesOutline reports whether the peer can probably fill in the outline of a new own event.
func (d *Driver) takesOutline(peer int, e *event.Event) bool {
	p := &d.peers[peer]
	keepsUp := !p.booting && e.Seq <= p.echo+maxOutlines
	if !keepsUp || len(e.Payload) > event.MaxOutlinePayload {
		return false
	}

	old := func(parent event.Parent) bool { return parent.BirthRound+oldParent < e.BirthRound }
	return d.window.forked() == 0 && !slices.ContainsFunc(e.Parents, old)
}

// outline is an outline that waits for its parents or, if they did not fit, for the whole event.
type outline struct {
	*event.Event
	found []event.Parent // its first parents, as far as they have arrived
	unfit bool
}

// receiveOutline fills in an outline, or lets it wait and schedules a request for its event. An
// outline that cannot be filled in counts as dropped only here, so that the caller charges its cost
// to the peer that has sent it.
func (d *Driver) receiveOutline(from int, e *event.Event) {
	stranger := func(parent event.Parent) bool { return parent.Creator >= len(d.peers) }
	if e.Creator != from || len(e.Parents) > len(d.peers) || slices.ContainsFunc(e.Parents, stranger) {
		d.dropped++
		return
	}

	p := &d.peers[from]
	p.reached = max(p.reached, e.BirthRound)
	d.notePassed(from, e.Creator, e.Seq)
	if d.has(e.ID()) {
		d.dropResigned(e)
	}

	p.outlines = append(p.outlines, &outline{Event: e, found: make([]event.Parent, 0, len(e.Parents))})
	if len(p.outlines) > maxOutlines {
		p.outlines = slices.Delete(p.outlines, 0, 1)
		d.dropped++
	}

	d.fillInOutlines()
	if !d.has(e.ID()) {
		d.want(tipOf(e), from, true)
	}
}

// has reports whether an event is inserted, waits, or has arrived too late.
func (d *Driver) has(id event.ID) bool {
	return d.window.byID[id] != nil || d.waiting.byID[id] != nil || d.expired.has(id)
}

// fillInOutlines receives the events of all waiting outlines whose parents have arrived.
func (d *Driver) fillInOutlines() {
	for again := true; again; {
		before := d.changes
		for from := range d.peers {
			p := &d.peers[from]
			p.outlines = slices.DeleteFunc(p.outlines, func(o *outline) bool {
				filled := d.fillIn(from, o)
				return filled || d.has(o.ID())
			})
		}

		// An inserted event may be the parent that another outline waits for.
		again = d.changes > before
	}
}

// fillIn receives the event of an outline, and reports whether that was possible.
func (d *Driver) fillIn(from int, o *outline) bool {
	if o.unfit {
		return false
	}

	for _, p := range o.Parents[len(o.found):] {
		parent := d.findParent(p.Creator, p.Seq)
		if parent.Seq != p.Seq {
			return false
		}
		o.found = append(o.found, parent)
	}

	e := o.FillIn(o.found, d.cfg.Domain)
	if e == nil {
		o.unfit = true
		return false
	}
	d.receiveEvent(from, e)
	return true
}

// findParent describes a creator's event with this sequence number, on its highest branch that is
// not ancient. If there is none, it returns the last event that came from the creator, which may be
// the right one although it was not inserted.
func (d *Driver) findParent(creator int, seq uint64) event.Parent {
	var v *vertex
	for _, t := range d.window.tips[creator] {
		if v == nil || v.ancient || !t.ancient {
			v = t
		}
	}

	for ; v != nil && !v.gone; v = v.selfParent {
		if v.event.Seq < seq || v.event.Seq-seq > 2*maxOutlines {
			break
		}
		if v.event.Seq == seq {
			return v.event.AsParent()
		}
	}
	return d.peers[creator].latest
}
