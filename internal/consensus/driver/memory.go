package driver

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Memory reports whether a node still has all events that it ever created, as far as it has found out since its start.
type Memory int

// Values of Memory.
const (
	Unsettled Memory = iota // too few members have reported the node's chain, or one reported an event that no peer has sent yet
	Whole                   // the node has all own events that n−f members know, itself included, or it already creates events
	Forgotten               // a peer sent an event that the node created and has lost
)

// unsynced is for how many ns before a power failure own events may have been sent but lost from disk.
const unsynced = 2e9

// remembers returns the current Memory value.
func (d *Driver) remembers() Memory {
	answered, met := d.answers()
	switch {
	case d.boot.active:
		return Whole
	case d.boot.forgotten:
		return Forgotten
	case met == answered && answered >= len(d.peers)-d.faults:
		return Whole
	}
	return Unsettled
}

// recognize checks whether a peer has sent own events that this node has lost. All events on disk have been replayed
// before a peer sends any. The peer that has a lost event may be the last to answer, so if this node has not created an
// event yet, it starts to observe again.
func (d *Driver) recognize(events []*event.Event) {
	b, c := &d.boot, &d.creator
	if b.active && c.seq < c.first && slices.ContainsFunc(events, func(e *event.Event) bool { return e.Creator == d.self && e.Seq > c.seq }) {
		*b = boot{founded: true, due: never}
	}
	if b.active || len(events) == 0 {
		return
	}
	b.kept = cmp.Or(b.kept, d.Own(), &event.Event{})
	for _, e := range events {
		excused := d.cfg.Unsure && e.Time <= b.kept.Time+unsynced
		b.forgotten = b.forgotten || e.Creator == d.self && e.Seq > b.kept.Seq && !excused
	}
}

// Hold stops the node from creating events, or lets it create them again from the next Tick on. Everything else continues.
func (d *Driver) Hold(held bool) {
	if held != d.held {
		d.held, d.boot.due = held, d.time
	}
}

// hope restarts the timer of stranded when a peer connects, because that peer may have the missing events. Each peer
// can do that once until an event arrives. Otherwise a peer that restarts again and again would keep this node waiting
// for ever.
func (d *Driver) hope(peer int) {
	if p := &d.peers[peer]; p.hoped != d.changes+1 {
		p.hoped, d.flowing = d.changes+1, d.time
	}
}

// stranded reports whether a held node lacks events that its peers no longer have. If no member creates events, no new
// round shows that the node is behind. The sign is that events of correct members wait here for missing parents, and
// none has arrived for a while.
func (d *Driver) stranded() bool {
	if !d.held || d.time < d.flowing+bootPatience {
		return false
	}
	var creators members
	for _, w := range d.waiting.byID {
		creators.add(w.event.Creator)
	}
	return creators.count() > d.faults
}
