package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

const (
	// bootGrace is how long, in ns, a node that could start keeps asking if a peer reports an event of this node that
	// no peer has sent yet.
	bootGrace = 2e9
	// bootTimeout is how many ns a node that cannot start waits without a decided round before its state is Lost.
	bootTimeout = 5e9
)

// boot is the state of the observation phase after a start, in which the node creates no events. The disk may be an old copy, so the
// node asks its peers for its last event. If it reused that event's sequence number, it would fork: its chain (the events that it has
// created) would have two events with one number.
type boot struct {
	active       bool  // the observation phase is over
	founded      bool  // the cluster exists, or is to be founded without the absent members
	eventSeenAt  int64 // when this node first learned of any event, or last received an own one; 0 if neither happened
	enough       int64 // since when enough peers have reported only own events that this node has; 0 if they have not
	lastAnswerAt int64 // when the latest peer reported this node's chain for the first time
	answeredAt   int64 // since when enough peers have answered at all; 0 if they have not
	due          int64 // when to check again
	lost         bool
	ready        bool         // observation would be over if Hold did not stop the node
	last         *event.Event // own event from Snapshot.Last that is neither ancient nor in the log; nil if none
	reported     event.ID     // the own event that a peer reported last

	forgotten bool         // the node has lost own events that it had sent
	kept      *event.Event // the last own event that was known before peers sent any; nil until they do
}

// observe ends the observation phase once n−f nodes, this one included, have reported the newest events of this node that they know
// (tips), and this node has all these tips. If more than f nodes may have lost events, it waits a while for all members. Founding a new
// cluster needs all members.
func (d *Driver) observe() {
	b := &d.boot
	b.ready, b.due = false, never
	if b.active || len(d.absent()) > 0 {
		return
	}
	answered, met := d.answers()
	need := d.answersNeeded(answered)
	if !d.hasLastOwn() {
		met = 0
	}
	b.answeredAt = since(b.answeredAt, answered >= need, d.time)
	b.enough = since(b.enough, met >= need, d.time)
	giveUp := max(b.answeredAt, d.decidedAt) + bootTimeout
	b.lost = met < need && b.answeredAt > 0 && d.time >= giveUp
	start := max(b.enough+d.startDelay(answered, met), d.ownEventsDeadline(met))
	if met < answered { // only a peer's first answer counts, so that no peer can delay the start for long
		start = max(start, b.lastAnswerAt+bootGrace)
	}
	b.ready = met >= need && d.time >= start
	switch {
	case b.ready && !d.held:
		d.start()
	case met >= need && !b.ready:
		b.due = start
	case answered >= need && met < need && !b.lost:
		b.due = giveUp
	}
}

// answers counts the nodes, this one included, that have reported this node's chain (answered), and those of them whose
// reported tips this node has (met).
func (d *Driver) answers() (answered, met int) {
	answered, met = 1, 1
	for p := range d.peers {
		if p != d.self && d.peers[p].answered {
			answered++
			met += d.hasReportedTips(p)
		}
	}
	return answered, met
}

// startDelay returns how many ns a node keeps observing although it has enough answers to start.
func (d *Driver) startDelay(answered, met int) int64 {
	switch {
	case met == len(d.peers):
		return 0
	case d.cfg.Unsure && d.booting() > d.faults:
		return d.policy.Reunion
	case met < answered, d.awaitsAnswer() && d.booting() > d.faults:
		return bootGrace
	}
	return 0
}

// awaitsAnswer reports whether a connected peer has not answered yet. If the other nodes run on old copies of their disks, that peer
// may still be reading a disk with more events. The result is false if this node has no own events, because then it was not
// started from a copy.
func (d *Driver) awaitsAnswer() bool {
	return d.Own() != nil && slices.ContainsFunc(d.peers, func(p peer) bool { return p.connected && !p.answered })
}

// booting counts the nodes that are in the observation phase, this one included.
func (d *Driver) booting() int {
	count := 1
	for p := range d.peers {
		if p != d.self && d.peers[p].booting {
			count++
		}
	}
	return count
}

// hasLastOwn reports whether this node's last known event is among the inserted events that the driver holds (the window).
func (d *Driver) hasLastOwn() bool {
	e := d.boot.last
	if e != nil && e.BirthRound < d.window.ancient {
		d.window.addAsLast(e)
		d.boot.last, e = nil, nil
	}
	return e == nil || d.window.byID[e.ID()] != nil
}

// since returns the time since which a condition has been true, or 0 if it is false. The argument was is the previous result.
func since(was int64, holds bool, now int64) int64 {
	switch {
	case !holds:
		return 0
	case was == 0:
		return now
	}
	return was
}

// hasReportedTips returns 1 if every own event that the peer has reported is known or precedes a known one, otherwise 0.
func (d *Driver) hasReportedTips(peer int) int {
	own := d.Own()
	for _, t := range d.peers[peer].ownTips {
		if d.window.byID[t.ID] == nil && (own == nil || t.Seq >= own.Seq && t.ID != own.ID()) {
			return 0
		}
	}
	return 1
}

// start ends the observation phase. The node's chain continues from its highest event.
func (d *Driver) start() {
	c := &d.creator
	c.own = d.lastOwn()
	d.boot = boot{active: true, due: never}
	if c.own != nil {
		c.seq = c.own.event.Seq
		for _, p := range c.own.parents {
			if !p.gone && p.event.Creator != d.self {
				c.seen[p.event.Creator] = p
			}
		}
	}
	c.first = c.seq + 1
	c.changed = true
	c.unseen = d.unseen()
}

// unseen returns the creators of events that are not ancestors of the last own event.
func (d *Driver) unseen() members {
	var creators members
	var own []*vertex
	if d.creator.own != nil {
		own = append(own, d.creator.own)
	}
	d.walk(own, func(*vertex) bool { return true })
	for c, tips := range d.window.tips {
		for _, t := range tips {
			if c != d.self && !t.ancient && t.visited != d.visit {
				creators.add(c)
			}
		}
	}
	return creators
}

// lastOwn returns this node's highest event, or nil if there is none. The order in which peers report own events does
// not matter, because a peer that lags reports an earlier one.
func (d *Driver) lastOwn() *vertex {
	if consensus.MutationsBuilt && d.cfg.Mutation == OwnTipByArrival && d.window.byID[d.boot.reported] != nil {
		return d.window.byID[d.boot.reported]
	}
	tips := d.window.tips[d.self]
	if len(tips) == 0 {
		return nil
	}
	return tips[len(tips)-1]
}

// Own returns the last known own event, or nil if there is none. The node may still lack some of its ancestors.
func (d *Driver) Own() *event.Event {
	own := d.boot.last
	if tips := d.window.tips[d.self]; len(tips) > 0 {
		if last := tips[len(tips)-1].event; own == nil || own.Seq < last.Seq {
			own = last
		}
	}
	return own
}

// Started reports whether the observation phase is over, so that the node may create events.
func (d *Driver) Started() bool { return d.boot.active }

// recordBoot records whether the peer is observing after a start. A peer that has just restarted may have lost events, so this
// node forgets which events the peer had and which round it had reached. What its events have confirmed of this node's chain
// (peer.echo) stays valid, because those events still exist.
func (d *Driver) recordBoot(peer int, booting bool) {
	p := &d.peers[peer]
	if booting && !p.booting {
		d.window.unmark(peer, true)
		p.reached = 0
	}
	p.booting = booting
}
