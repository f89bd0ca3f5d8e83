package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// bootGrace is how long, in ns, a node that has enough answers to start keeps waiting if a peer
	// has reported an event of this node that no peer has sent yet.
	bootGrace = 2e9
	// bootTimeout is how long, in ns, a node that lacks its own last event waits without a decided
	// round before its state is Lost.
	bootTimeout = 5e9
)

// boot is the state of the observation phase after a start, in which the node creates no events.
// The disk may be an old copy, so the node asks its peers for the last event that it has created
// ("own event"). If it reused that event's sequence number, it would fork: its chain (the sequence
// of its own events) would have two events with one number.
type boot struct {
	active       bool  // the observation phase is over
	founded      bool  // the cluster exists, or is to be founded without the absent members
	eventSeenAt  int64 // when this node first learned of any event, or last received an own one; 0 if neither happened
	enough       int64 // since when this node has had all own events that enough peers reported; 0 if it has not
	lastAnswerAt int64 // when a peer last sent its first answer about this node's chain
	answeredAt   int64 // since when enough peers have answered, whatever they reported; 0 if too few have
	due          int64 // when observe has to run again
	lost         bool
	ready        bool         // the observation phase would be over if Driver.Hold did not stop the node
	last         *event.Event // own event from Snapshot.Last that is neither ancient nor in the log; nil if none
	reported     event.ID     // the own event that a peer reported last

	forgotten bool         // the node has lost own events that it had sent
	kept      *event.Event // the last own event that this node had before peers sent it any events; nil until they do
}

// observe ends the observation phase once n−f nodes, this one included, have each reported the
// newest events of this node that they know (tips), and this node has all these tips. If more than
// f nodes may have lost events, the node first waits a while for all members to answer. Founding a
// new cluster needs all members.
func (d *Driver) observe() {
	b := &d.boot
	b.ready = false
	b.due = never
	if b.active || d.reader() || len(d.absent()) > 0 {
		return
	}

	answered, met := d.answers()
	need := d.answersNeeded(answered)
	if !d.hasLastOwn() {
		met = 0
	}

	b.answeredAt = since(b.answeredAt, answered >= need, d.time)
	b.enough = since(b.enough, met >= need, d.time)
	giveUp := d.lastProgress(b.answeredAt) + bootTimeout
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

// answers counts the nodes, this one included, that have reported their newest events of this node
// (answered). It also counts those of them for which this node has all the reported events (met).
func (d *Driver) answers() (answered, met int) {
	answered, met = 1, 1
	for p := range d.peers {
		if p != d.self && d.peers[p].answered {
			answered++
			if !slices.ContainsFunc(d.peers[p].ownTips, d.lacksOwn) {
				met++
			}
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

// awaitsAnswer reports whether a connected peer has not answered yet. If the other nodes were
// restored from old copies of their disks, that peer may have more events than they do, and may
// still be reading them from its disk. The result is false if this node has no own events, because
// then it was not restored from a copy.
func (d *Driver) awaitsAnswer() bool {
	return d.Own() != nil && slices.ContainsFunc(d.peers, func(p peer) bool { return p.connected && !p.answered })
}

// booting counts the nodes that are in the observation phase, this one included.
func (d *Driver) booting() int {
	return 1 + container.Count(d.peers, func(p peer) bool { return p.booting })
}

// hasLastOwn reports whether boot.last, if there is one, has been inserted into the driver's graph
// (the window) or is ancient.
func (d *Driver) hasLastOwn() bool {
	e := d.boot.last
	if e != nil && e.BirthRound < d.window.ancient {
		d.window.addAsLast(e)
		d.boot.last = nil
		e = nil
	}
	return e == nil || d.window.byID[e.ID()] != nil
}

// since returns the time since which a condition has been true, or 0 if it is false. The argument
// was is the previous result.
func since(was int64, holds bool, now int64) int64 {
	switch {
	case !holds:
		return 0
	case was == 0:
		return now
	}
	return was
}

// lacksOwn reports whether an own event that a peer has reported is unknown here and does not
// precede this node's last one.
func (d *Driver) lacksOwn(t event.Tip) bool {
	own := d.Own()
	if d.window.byID[t.ID] != nil {
		return false
	}
	return own == nil || t.Seq >= own.Seq && t.ID != own.ID()
}

// start ends the observation phase. The node's chain continues from its own event with the highest
// sequence number.
func (d *Driver) start() {
	c := &d.creator
	c.own = d.lastOwn()
	d.boot = boot{active: true, due: never}

	if c.own != nil {
		c.seq = c.own.event.Seq
		c.ownEvent = c.own.event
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
	var own []*vertex
	if d.creator.own != nil {
		own = append(own, d.creator.own)
	}
	d.walk(own, func(*vertex) bool { return true }) // marks the ancestors as visited

	var creators members
	for c, tips := range d.window.tips {
		for _, t := range tips {
			if c != d.self && !t.ancient && t.visited != d.visit {
				creators.add(c)
			}
		}
	}
	return creators
}

// lastOwn returns the own event with the highest sequence number, or nil if there is none. It does
// not take the one that was reported last, because a peer that lags reports an earlier event.
func (d *Driver) lastOwn() *vertex {
	if consensus.MutationsBuilt && d.cfg.Mutation == OwnTipByArrival && d.window.byID[d.boot.reported] != nil {
		return d.window.byID[d.boot.reported]
	}
	return d.window.highest(d.self)
}

// Own returns the last known own event, or nil if there is none. The node may still lack some of
// its ancestors.
func (d *Driver) Own() *event.Event {
	if d.reader() {
		return nil
	}

	own := d.boot.last
	if v := d.window.highest(d.self); v != nil && (own == nil || own.Seq < v.event.Seq) {
		return v.event
	}
	return own
}

// Started reports whether the observation phase is over, so that the node may create events.
func (d *Driver) Started() bool { return d.boot.active }

// recordOwnTips records the newest own events that a peer reports, and whether that is its answer.
func (d *Driver) recordOwnTips(from int, m *event.Message) {
	p := &d.peers[from]
	if (m.Answer || d.empty) && !p.answered {
		p.answered = true
		d.boot.lastAnswerAt = d.time
	}

	p.ownTips = p.ownTips[:0]
	for _, t := range m.Tips {
		if t.Creator == d.self && len(p.ownTips) < d.limits.Branches {
			p.ownTips = append(p.ownTips, t)
			d.boot.reported = t.ID
		}
	}
}

// recordBoot records whether the peer is observing after a start. A peer that has just restarted
// may have lost events, so this node forgets which events the peer had and which round it had
// reached. peer.echo, the highest own event that the peer's events descend from, stays valid,
// because those events still exist.
func (d *Driver) recordBoot(peer int, booting bool) {
	p := &d.peers[peer]
	if booting && !p.booting {
		d.window.unmark(peer, true)
		p.reached = 0
	}
	p.booting = booting
}
