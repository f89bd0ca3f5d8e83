package driver

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Memory says whether a node still has all events that it ever created ("own events"), as far as it
// has found out since its start.
type Memory int

// Values of Memory.
const (
	// Unsettled means that too few members have reported the node's last event, or that one has
	// reported an event that no peer has sent yet.
	Unsettled Memory = iota
	// Whole means that the node has all own events known to n−f members (it counts as one), or
	// that it already creates events.
	Whole
	// Forgotten means that a peer has sent an event that the node created and has lost.
	Forgotten
)

// unsynced is the length, in ns, of the period before a power failure in which own events may have
// been sent without reaching the disk.
const unsynced = 2e9

func (d *Driver) ownEventsStatus() Memory {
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

// detectLostEvents checks whether a peer has sent own events that this node has lost. An own event
// that is new here must have been lost, because the disk is replayed before any peer's message. The
// peer that has such an event may be the last to answer, so if this node has ended its observation
// but not created an event yet, it starts to observe again.
func (d *Driver) detectLostEvents(events []*event.Event) {
	b, c := &d.boot, &d.creator
	justStarted := b.active && c.seq < c.first
	laterOwn := func(e *event.Event) bool { return e.Creator == d.self && e.Seq > c.seq }
	if justStarted && slices.ContainsFunc(events, laterOwn) {
		*b = boot{founded: true, due: never}
	}
	if b.active || len(events) == 0 {
		return
	}

	b.kept = cmp.Or(b.kept, d.Own(), &event.Event{})
	for _, e := range events {
		lost := e.Creator == d.self && e.Seq > b.kept.Seq
		excused := d.cfg.Unsure && e.Time <= b.kept.Time+unsynced
		if lost && !excused {
			b.forgotten = true
		}
	}
}

// Hold with true stops the node from creating events; with false it creates them again from the
// next Tick on. All other work continues.
func (d *Driver) Hold(held bool) {
	if held != d.held {
		d.held = held
		d.boot.due = d.time
	}
}

// restartStrandedTimer restarts the timeout of [Driver.stranded] when a peer connects, as it may
// have the missing events. A peer can do that only once between two inserted events. Otherwise a
// peer that keeps restarting would keep this node waiting for ever.
func (d *Driver) restartStrandedTimer(peer int) {
	if p := &d.peers[peer]; p.timerResetAt != d.changes+1 {
		p.timerResetAt = d.changes + 1
		d.progressAt = d.time
	}
}

// stranded reports whether a node that must not create events (see Hold) lacks events that its
// peers no longer have. If no member creates events, there is no new round to show that the node is
// behind. So the node counts as stranded if events of more than f creators wait here for missing
// parents, and no event was inserted for a while.
func (d *Driver) stranded() bool {
	if !d.held || d.time < d.progressAt+bootTimeout {
		return false
	}

	var creators members
	for _, w := range d.waiting.byID {
		creators.add(w.event.Creator)
	}
	return creators.count() > d.faults
}

// Two processes may run with the same key, for instance after a machine was copied. Both create
// events with the same sequence numbers, so the member forks although neither process is faulty. A
// process that receives an event of the other one stops creating events.
//
// An own event that this process did not create does not prove that a second process runs. An
// earlier run may have created it, the node may have lost it through a restored backup or a power
// failure, and the only peer that has it may have returned late. A high round or run number
// (incarnation) in the event proves nothing either: a lost event may have higher ones than all that
// this node has seen since. So one of these is required as proof:
//
//   - The event descends from one that this process created. It was then created while this process
//     ran, as an earlier run's events cannot descend from later ones.
//   - Another process has proved possession of this node's key to a peer while this one ran. The
//     caller reports that with KeyInUse.

// Double is an event that another process has signed with this node's key.
type Double struct {
	Seq    uint64 // its sequence number; 0: there is none
	Member int    // the peer that sent it
}

// KeyInUse tells the driver that another process uses this node's key. The node stops creating
// events only once it has also received an event that may be from that process ([Status].Foreign).
func (d *Driver) KeyInUse() {
	d.keyInUse = true
	d.double = d.foreign
}

// checkAuthor checks whether another process created an own event that a peer has sent.
func (d *Driver) checkAuthor(v *vertex, from int) {
	if !d.cfg.Exclusive || !d.boot.active || d.double.Seq > 0 {
		return
	}

	d.foreign = Double{v.event.Seq, from}
	if v.mine || d.keyInUse {
		d.double = d.foreign
	}
}
